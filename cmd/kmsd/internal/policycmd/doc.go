// Package policycmd implements the commands that explain decisions, and that check and review policies.
//
// Trust: a node or a policy that an attacker controls can make a command print false information,
// but not control the terminal, because output passes through cli.Streams.
package policycmd
