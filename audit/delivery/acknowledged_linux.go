package delivery

import (
	"net"

	"golang.org/x/sys/unix"
)

// unacknowledged returns how many bytes sent on conn the peer's TCP stack has not acknowledged yet
// (tcp(7), SIOCOUTQ).
func unacknowledged(conn *net.TCPConn) (n int, err error) {
	return querySocket(conn, func(fd int) (int, error) { return unix.IoctlGetInt(fd, unix.SIOCOUTQ) })
}
