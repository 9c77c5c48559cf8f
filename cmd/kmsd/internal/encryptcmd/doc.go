// Package encryptcmd has the commands that encrypt files, disks and Kubernetes secrets under a KMS
// key, as clients of any AWS KMS endpoint. It also has "kmsd api", which sends one JSON request to a
// kmsd cluster. The package imports nothing of the server.
//
// Trust: they read files and disk headers that an attacker may have written. Such input is
// authenticated before it is trusted, its lengths are bounded, and its text is escaped when printed.
package encryptcmd
