// Package backupcmd implements the commands that create, verify, compare and restore backups.
//
// Trust: the recovery identity stays on this machine. A node or a file that an attacker controls can make a
// command print false information, but not control the terminal, because output passes through cli.Streams.
package backupcmd
