//go:build !linux || race

package directtcp

import "net"

// Wrap returns c. Only Linux supports raw system calls, and the race detector needs the ordinary
// ones to see that a write to a socket happens before the read that receives it.
func Wrap(c net.Conn) net.Conn { return c }
