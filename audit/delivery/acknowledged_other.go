//go:build !linux

package delivery

import (
	"net"

	"golang.org/x/sys/unix"
)

// soNWrite is macOS's SO_NWRITE: the bytes in a socket's send buffer.
const soNWrite = 0x1024

// unacknowledged returns how many bytes sent on conn the peer's TCP stack has not acknowledged yet.
func unacknowledged(conn *net.TCPConn) (n int, err error) {
	return querySocket(conn, func(fd int) (int, error) { return unix.GetsockoptInt(fd, unix.SOL_SOCKET, soNWrite) })
}
