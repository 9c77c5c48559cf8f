// Package writeguard keeps a write timeout from looking like corruption to a TLS peer.
//
// crypto/tls uses up a record's sequence number even if the write fails. Closing then sets a new deadline
// and sends an alert under the next number, which the peer reports as "bad record MAC".
//
// Trust: the package only passes bytes on, and interprets none.
package writeguard

import (
	"net"
	"sync/atomic"
)

// Wrap returns a connection to put below TLS. Once a write has failed, all later ones return the same error.
// Reads continue, because the peer may have sent the reason.
func Wrap(c net.Conn) net.Conn { return &conn{Conn: c} }

type conn struct {
	net.Conn
	failure atomic.Pointer[error]
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	if failure := c.failure.Load(); failure != nil {
		return 0, *failure
	}
	n, err := c.Conn.Write(b)
	if err != nil {
		c.failure.Store(new(err)) // &err would allocate for every write
	}
	return n, err
}

// CloseWrite shuts down the sending side, if the connection can.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
