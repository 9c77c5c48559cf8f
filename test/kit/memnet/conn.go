package memnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// A packet is the data of one write. An empty packet ends the stream.
type packet struct {
	data    []byte
	arrival time.Time
}

// A conn is one end of a connection. One goroutine may read at a time.
type conn struct {
	net      *Network
	from, to int // this end's machine and the peer's
	addr     *net.TCPAddr
	peer     *conn
	wake     chan struct{} // wakes the reader

	protocol      string // guarded by net.mu, like all that follows
	awaitsHello   bool   // this end dialed and has not written yet
	packets       []packet
	sent          int       // bytes written while a power loss is scheduled
	sendsUntil    time.Time // when the last write leaves a limited uplink
	blocked       bool      // by a write that was too large
	closed        bool
	broken        bool
	readDeadline  time.Time
	writeDeadline time.Time
}

// inbound returns the route to this end. The caller must hold net.mu.
func (c *conn) inbound() Route { return Route{c.to, c.from, c.protocol} }

func (c *conn) wakeReader() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	_, cut := c.net.cutSince(c.peer.inbound())
	switch {
	case c.closed:
		return 0, net.ErrClosed
	case passed(c.writeDeadline):
		return 0, os.ErrDeadlineExceeded
	case c.broken:
		return 0, syscall.ECONNRESET
	case c.peer.closed && !cut:
		return 0, syscall.EPIPE
	case len(b) == 0 || c.net.drops(c, len(b)) || c.isBlocked(len(b)):
		return len(b), nil
	}
	if c.awaitsHello {
		c.detectProtocol(b)
	}
	c.peer.enqueue(bytes.Clone(b))
	return len(b), nil
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// detectProtocol finds the protocol in the TLS ClientHello, which is not encrypted. The caller must
// hold net.mu.
func (c *conn) detectProtocol(hello []byte) {
	c.awaitsHello = false
	for _, p := range c.net.protocols {
		if bytes.Contains(hello, []byte(p)) {
			c.protocol, c.peer.protocol = p, p
		}
	}
}

// enqueue sends a packet to this end. Packets are read in order, whatever their arrival times. The
// caller must hold net.mu.
func (c *conn) enqueue(data []byte) {
	c.packets = append(c.packets, packet{data, c.peer.transmit(len(data)).Add(latency + c.net.upTo(latency))})
	if len(c.packets) == 1 {
		c.wakeReader()
	}
}

// retransmit delays the packets that were lost since a cut. The caller must hold net.mu.
func (c *conn) retransmit(since, arrival time.Time) {
	for i := range c.packets {
		if c.packets[i].arrival.After(since) {
			c.packets[i].arrival = arrival
		}
	}
	c.wakeReader()
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	for {
		n, next, err := c.take(b)
		if n > 0 || err != nil || len(b) == 0 {
			return n, err
		}
		c.await(next)
	}
}

// take returns the available data. If there is none, next is the time of the next arrival or of the
// deadline, or zero.
func (c *conn) take(b []byte) (n int, next time.Time, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	switch {
	case c.closed:
		return 0, next, net.ErrClosed
	case passed(c.readDeadline):
		return 0, next, os.ErrDeadlineExceeded
	case c.broken:
		return 0, next, syscall.ECONNRESET
	}
	next = c.readDeadline
	if len(c.packets) == 0 {
		return 0, next, nil
	}
	head := &c.packets[0]
	since, cut := c.net.cutSince(c.inbound())
	switch {
	case cut && head.arrival.After(since): // lost
		return 0, next, nil
	case !passed(head.arrival):
		if next.IsZero() || head.arrival.Before(next) {
			next = head.arrival
		}
		return 0, next, nil
	case len(head.data) == 0:
		return 0, next, io.EOF
	}
	n = copy(b, head.data)
	head.data = head.data[n:]
	if len(head.data) == 0 {
		c.packets = c.packets[1:]
	}
	return n, next, nil
}

// await waits until something changes or the time next is reached.
func (c *conn) await(next time.Time) {
	if next.IsZero() {
		<-c.wake
		return
	}
	t := time.NewTimer(time.Until(next))
	defer t.Stop()
	select {
	case <-c.wake:
	case <-t.C:
	}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.close()
	return nil
}

// close closes an open end. The caller must hold net.mu.
func (c *conn) close() {
	c.closed = true
	delete(c.net.conns, c)
	if !c.peer.closed {
		c.peer.enqueue(nil)
	}
	c.wakeReader()
}

// LocalAddr implements net.Conn. The address is a *net.TCPAddr.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn. The address is a *net.TCPAddr.
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.readDeadline = t
	c.wakeReader()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.writeDeadline = t
	return nil
}
