// Package files tests the commands that encrypt files, with the real binary and a real cluster. The
// AWS Encryption SDKs for Go and JavaScript and the real age check their output. It is a separate
// module, so that kmsd does not depend on the SDK.
//
// The tests need age 1.4, GNU time, Debian's AWS CLI and python3-cbor2, and the npm packages of test/clients.
package files
