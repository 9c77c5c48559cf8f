// Package admincmd implements the operator's commands on members, accounts, settings and the cluster's
// own keys. They call the admin API of a running node, through its socket or an endpoint.
//
// Trust: a node that an attacker controls can make a command print false information,
// but not control the terminal, because output passes through cli.Streams.
package admincmd
