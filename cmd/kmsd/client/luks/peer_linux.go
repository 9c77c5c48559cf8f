package luks

import (
	"cmp"
	"fmt"
	"net"
	"syscall"
)

// peerUID returns the effective user ID with which the peer connected.
func peerUID(conn *net.UnixConn) (int, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *syscall.Ucred
	var optionErr error
	err = raw.Control(func(fd uintptr) {
		peer, optionErr = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err := cmp.Or(err, optionErr); err != nil {
		return 0, fmt.Errorf("identifying the peer: %w", err)
	}
	return int(peer.Uid), nil
}
