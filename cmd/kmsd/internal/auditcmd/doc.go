// Package auditcmd implements the commands that search, follow and verify the audit log, in a directory,
// in a bucket or through a node.
//
// Trust: a node or a file that an attacker controls can make a command print false information,
// but not control the terminal, because output passes through cli.Streams.
package auditcmd
