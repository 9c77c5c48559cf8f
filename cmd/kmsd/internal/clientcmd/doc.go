// Package clientcmd has the commands that encrypt files, disks and Kubernetes secrets under a KMS
// key. They are clients of any AWS KMS endpoint, and import nothing of the server.
//
// Trust: they read files and disk headers that an attacker may have written. Such input is
// authenticated before it is trusted, its lengths are bounded, and its text is escaped when printed.
package clientcmd
