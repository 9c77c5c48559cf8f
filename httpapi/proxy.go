package httpapi

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	// proxyTimeout is how long a proxy may take to send the whole header, or the
	// first bytes of something else.
	proxyTimeout = 5 * time.Second
	// proxyBuffer is large enough for a typical header and some bytes after it. The parser needs
	// 107 bytes for a version 1 header.
	proxyBuffer = 256
)

// errProxyAddress is the reason for refusing a well-formed header.
var errProxyAddress = errors.New("the PROXY header names no client address")

// errProxySilent marks a connection that has failed before its first byte, as a TCP health check may.
var errProxySilent = errors.New("nothing was received")

// nginx can mix address families in a version 1 header. The library has only a global setting for that.
func init() { proxyproto.V1AcceptIPv4InTCP6 = true }

// proxyListener reads PROXY headers of both versions ("The PROXY protocol", HAProxy, sections 2.1
// and 2.2) on the connections that come from trusted addresses. Other connections pass
// unchanged, so that a header on them is malformed TLS or HTTP.
type proxyListener struct {
	net.Listener
	trusted []netip.Prefix
	headers *prometheus.CounterVec
	log     *mismatchLog
}

func (l *proxyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil || !within(l.trusted, c.RemoteAddr()) {
		return c, err
	}
	return &proxiedConn{Conn: c, headers: l.headers, log: l.log, reader: bufio.NewReaderSize(c, proxyBuffer)}, nil
}

func within(trusted []netip.Prefix, peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	if !ok {
		return false
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	for _, p := range trusted {
		if p.Contains(ip) {
			return true
		}
	}
	return false
}

// proxiedConn is a connection from a trusted address. Its PROXY header is read on the first use of
// the connection or its addresses. net/http does that in the connection's own goroutine, so a slow
// proxy delays no other connection. The addresses then come from the header.
//
// The proxy may omit the header, or send LOCAL or version 1's UNKNOWN, as load balancers do for their
// health checks. The client is then the proxy itself. A header that is malformed, late or without an
// IP address closes the connection.
//
// The library's own connection type is not used, because it resumes reading in the middle of a
// header when the rest of it arrives late.
type proxiedConn struct {
	net.Conn
	headers *prometheus.CounterVec
	log     *mismatchLog

	once   sync.Once
	err    error              // set by once
	header *proxyproto.Header // set by once; nil if the addresses are the connection's
	reader *bufio.Reader      // used by once, then by the reading goroutine
}

// prepare reads the header the first time it is called.
func (c *proxiedConn) prepare() error {
	c.once.Do(func() {
		var result string
		c.header, result, c.err = c.readHeader()
		c.headers.WithLabelValues(result).Inc()
		if counted := connectionOf(c); counted != nil && c.header == nil {
			counted.headerless.Store(true)
		}
		if result == labelRefused && !errors.Is(c.err, errProxySilent) {
			c.log.warn(mismatchHeader, c.Conn.RemoteAddr(), "err", c.err)
		}
	})
	return c.err
}

// readHeader reads the header and also returns the metric label for the outcome.
func (c *proxiedConn) readHeader() (*proxyproto.Header, string, error) {
	err := c.Conn.SetReadDeadline(time.Now().Add(proxyTimeout))
	if err == nil {
		_, err = c.reader.Peek(1)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, labelRefused, fmt.Errorf("reading a PROXY header: %w: %w", errProxySilent, err)
	}
	h, err := proxyproto.Read(c.reader)
	if errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		return nil, labelNone, c.Conn.SetReadDeadline(time.Time{})
	}
	if err == nil {
		err = checkProxyHeader(h)
	}
	if err == nil {
		err = c.Conn.SetReadDeadline(time.Time{})
	}
	switch {
	case err != nil:
		return nil, labelRefused, fmt.Errorf("reading a PROXY header: %w", err)
	case h.Command.IsLocal():
		return nil, labelLocal, nil
	}
	return h, labelProxied, nil
}

// checkProxyHeader returns the reason for refusing a header, or nil. The transport that the client
// used to reach the proxy does not matter.
func checkProxyHeader(h *proxyproto.Header) error {
	if h.Command.IsLocal() {
		return nil
	}
	if _, err := h.TLVs(); err != nil {
		return err
	}
	source, _, _ := h.IPs()
	ip, ok := netip.AddrFromSlice(source)
	ip = ip.Unmap()
	if !ok || ip.IsUnspecified() || ip.IsMulticast() {
		return errProxyAddress
	}
	return nil
}

// Read returns what follows the header.
func (c *proxiedConn) Read(b []byte) (int, error) {
	if err := c.prepare(); err != nil {
		return 0, err
	}
	if c.reader.Buffered() > 0 {
		return c.reader.Read(b)
	}
	return c.Conn.Read(b)
}

func (c *proxiedConn) Write(b []byte) (int, error) {
	if err := c.prepare(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// RemoteAddr returns the client's address.
func (c *proxiedConn) RemoteAddr() net.Addr {
	if c.prepare() != nil || c.header == nil {
		return c.Conn.RemoteAddr()
	}
	return c.header.SourceAddr
}

// LocalAddr returns the address that the client reached.
func (c *proxiedConn) LocalAddr() net.Addr {
	if c.prepare() != nil || c.header == nil {
		return c.Conn.LocalAddr()
	}
	return c.header.DestinationAddr
}

// SetDeadline and SetReadDeadline read the header first, because its deadline would otherwise
// replace theirs.
func (c *proxiedConn) SetDeadline(t time.Time) error {
	if err := c.prepare(); err != nil {
		return err
	}
	return c.Conn.SetDeadline(t)
}

func (c *proxiedConn) SetReadDeadline(t time.Time) error {
	if err := c.prepare(); err != nil {
		return err
	}
	return c.Conn.SetReadDeadline(t)
}

// checkProxyCIDRs refuses ranges that match no address, and those that match all.
func checkProxyCIDRs(trusted []netip.Prefix) error {
	for _, p := range trusted {
		switch {
		case !p.IsValid() || p.Addr().Is4In6():
			return fmt.Errorf("%s is not a range of IPv4 or IPv6 addresses", p)
		case p.Bits() == 0:
			return fmt.Errorf("%s would let every client choose its address: list only the proxies", p)
		}
	}
	return nil
}
