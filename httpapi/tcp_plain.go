//go:build !linux || race

package httpapi

import "net"

// directTCP returns c. Only Linux supports raw system calls, and the race detector needs the ordinary
// ones to see that a write to a socket happens before the read that receives it.
func directTCP(c net.Conn) net.Conn { return c }
