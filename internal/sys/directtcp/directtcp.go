// Package directtcp reads and writes TCP sockets without involving Go's scheduler, which saves CPU
// time on the API port and the cluster port.
//
// Trust: the package only copies bytes, and interprets none.
package directtcp

import "sync/atomic"

var disabled atomic.Bool

// Disable makes this process use package net for all later connections.
func Disable() { disabled.Store(true) }
