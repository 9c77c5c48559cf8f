// Package archives holds compatibility fixtures: data directories, backups and audit logs written by
// earlier versions of kmsd, and the responses that those versions gave from them. Stored data must
// always remain readable.
//
// TestKeepDirectories in test/integration creates the fixtures. They are never regenerated: each
// new format adds its own.
//
// Trust: the seals, recovery identities and credentials in testdata belong to clusters that were
// created for the test.
package archives
