package memnet

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// isSocket reports whether an address is the path of a Unix socket.
func isSocket(addr string) bool { return filepath.IsAbs(addr) }

// listenSocket listens on the path of a Unix socket. No file is created.
func (m Machine) listenSocket(path string) (net.Listener, error) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	if m.net.listeners[path] != nil {
		return nil, &net.OpError{Op: "listen", Net: "unix", Err: syscall.EADDRINUSE}
	}
	l := m.newListener()
	l.addr, l.names = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, []string{path}
	m.net.listeners[path] = l
	return socketListener{l}, nil
}

// dialSocket connects to a Unix socket of this machine.
func (m Machine) dialSocket(path string) (net.Conn, error) {
	c, _, _ := m.connect(path)
	if c == nil || c.to != m.number {
		return nil, &net.OpError{Op: "dial", Net: "unix", Addr: &net.UnixAddr{Name: path, Net: "unix"}, Err: syscall.ENOENT}
	}
	return c, nil
}

type socketListener struct{ *listener }

// Accept implements net.Listener.
func (l socketListener) Accept() (net.Conn, error) {
	c, err := l.listener.Accept()
	if err != nil {
		return nil, err
	}
	return socketConn{c}, nil
}

type socketConn struct{ net.Conn }

// PeerUID returns the user at the other end, who is the one that runs the test.
func (socketConn) PeerUID() (uint32, error) { return uint32(os.Getuid()), nil }
