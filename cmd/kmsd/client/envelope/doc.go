// Package envelope encrypts and decrypts streams in the AWS Encryption SDK's message format, which
// package esdk implements, with data keys that a KMS wraps.
//
// Trust: an attacker who controls a message cannot make this package try more than MaxKeys wrapped
// keys, or use a key that the Policy excludes. A Header is unauthenticated until Unlock succeeds.
package envelope
