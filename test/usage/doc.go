// Package usage compares the usage reports of several nodes with a recount of their audit records.
// It joins real logs, copies and counters without the rest of a node. It contains only tests.
//
// Trust: the nodes run in virtual time and open no sockets.
package usage
