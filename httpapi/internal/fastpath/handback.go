package fastpath

import (
	"crypto/tls"
	"net"
	"slices"
)

// handBack returns the connection for net/http to use, including any buffered input that was not
// consumed.
func (c *conn) handBack() net.Conn {
	arrived, _ := c.in.Peek(c.in.Buffered()) // cannot fail
	back := &returnedConn{Conn: c.raw}
	if again, ok := c.raw.(returned); ok {
		*back = *again.plain()
	}
	back.unread = slices.Concat(arrived, back.unread)
	if _, secure := back.Conn.(*tls.Conn); secure {
		return returnedTLS{back}
	}
	return back
}

// A returnedConn is a connection that the fast path has handed back to net/http. returnedTLS is the
// same for a TLS connection.
type (
	returnedConn struct {
		net.Conn
		unread []byte
	}
	returnedTLS struct{ *returnedConn }
	returned    interface{ plain() *returnedConn }
)

func (c *returnedConn) plain() *returnedConn { return c }

// Unwrap returns the connection under one that was handed back to net/http, or nil if c is not such
// a connection.
func Unwrap(c net.Conn) net.Conn {
	if back, ok := c.(returned); ok {
		return back.plain().Conn
	}
	return nil
}

// CloseWrite shuts down the sending side. net/http calls it after a response to a request whose
// body it has not read.
func (c *returnedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func (c *returnedConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	clear(c.unread[:n])
	c.unread = c.unread[n:]
	return n, nil
}

// ConnectionState gives net/http the state of a TLS session whose handshake it did not perform.
func (c returnedTLS) ConnectionState() tls.ConnectionState {
	return c.Conn.(*tls.Conn).ConnectionState()
}

// oneConn is a net.Listener that yields a single connection.
type oneConn struct {
	conn net.Conn // nil once accepted
	addr net.Addr
}

func (o *oneConn) Addr() net.Addr { return o.addr }
func (o *oneConn) Close() error   { return nil }
func (o *oneConn) Accept() (c net.Conn, err error) {
	c, o.conn = o.conn, nil
	if c == nil {
		err = net.ErrClosed
	}
	return c, err
}
