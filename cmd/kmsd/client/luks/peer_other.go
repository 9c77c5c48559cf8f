//go:build !linux

package luks

import (
	"errors"
	"net"
)

func peerUID(*net.UnixConn) (int, error) {
	return 0, errors.New("the unlock service runs only on Linux")
}
