// Package kmipcmd implements the commands that manage the KMIP listener's clients, objects and CA.
//
// Trust: a client's private key is created on this machine and never sent. A node that an attacker controls
// can hand out a wrong CA, but not control the terminal, because output passes through cli.Streams.
package kmipcmd
