package httpapi

import (
	"bytes"
	"log/slog"
	"net"
	"sync/atomic"
	"time"
)

// mismatchEvery is the minimum interval between log messages for each kind of mismatch, since
// anyone who can reach the port can cause them.
const mismatchEvery = time.Minute

// A mismatch is a disagreement about the protocol between the port and a client or load balancer.
// The other side sees at most a failed handshake, so the node logs the reason.
type mismatch int

const (
	mismatchUntrustedProxy mismatch = iota
	mismatchNoHeader
	mismatchHeader
	mismatchPlain
	mismatchForwarded
	mismatches // the number of kinds
)

var mismatchTexts = [mismatches]string{
	mismatchUntrustedProxy: "a connection began with a PROXY header and was refused: if this address is a load balancer's, add it to the setting",
	mismatchNoHeader: "a call came without a PROXY header that names the client, from an address that is configured as a load balancer: policies and audit records see this address instead of the client's. " +
		"Configure the load balancer to send the header, or remove the address from the setting",
	mismatchHeader: "the PROXY header of a load balancer is refused: configure it to send the client address",
	mismatchPlain:  "a connection was refused because it began with plain HTTP: this port requires TLS, so use https, also for health checks",
	mismatchForwarded: "a call came through a proxy that names the client only in X-Forwarded-For, which is not trusted: policies and audit records see this address instead of the client's. " +
		"If this is your load balancer, configure it to send a PROXY header, and add its address to the setting. Never add a client's address",
}

// mismatchLog logs mismatches, rate-limited per kind. It is safe for concurrent use.
type mismatchLog struct {
	log  *slog.Logger
	last [mismatches]atomic.Pointer[loggedMismatch]
}

type loggedMismatch struct {
	at   time.Time
	host string
}

// warn logs a mismatch with peer. If this kind was logged recently, it only reads the clock.
func (l *mismatchLog) warn(m mismatch, peer net.Addr, more ...any) {
	last := l.last[m].Load()
	if last != nil && time.Since(last.at) < mismatchEvery {
		return
	}
	host, _, err := net.SplitHostPort(peer.String())
	if err != nil {
		host = peer.String()
	}
	if !l.last[m].CompareAndSwap(last, &loggedMismatch{time.Now(), host}) {
		return // another connection logs it
	}
	if m != mismatchPlain {
		more = append(more, "setting", "api.proxy-protocol")
	}
	l.log.Warn(mismatchTexts[m], append([]any{"address", host}, more...)...)
}

// sniffListener inspects the first bytes of each connection, after any trusted PROXY header.
type sniffListener struct {
	net.Listener
	log    *mismatchLog
	secure bool // whether the port uses TLS
}

func (l *sniffListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffConn{Conn: c, log: l.log, secure: l.secure}, nil
}

// sniffConn is a connection whose first bytes are checked for a mismatch. They are passed on
// unchanged.
type sniffConn struct {
	net.Conn
	log    *mismatchLog
	secure bool
	begun  bool // used by the reading goroutine
}

func (c *sniffConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.begun {
		c.begun = true
		c.look(b[:n])
	}
	return n, err
}

func (c *sniffConn) look(first []byte) {
	_, named := c.Conn.(*proxiedConn)
	switch {
	case !named && beginsProxyHeader(first):
		c.log.warn(mismatchUntrustedProxy, c.RemoteAddr())
	case c.secure && beginsHTTP(first):
		c.log.warn(mismatchPlain, c.RemoteAddr())
	}
}

// CloseWrite is called by net/http; see connection.CloseWrite.
func (c *sniffConn) CloseWrite() error { return closeWrite(c.Conn) }

// beginsProxyHeader reports whether a connection begins with a PROXY header of either
// version ("The PROXY protocol", sections 2.1 and 2.2). Five bytes are enough: TLS reads no
// more at first, and neither TLS nor HTTP begins like that.
func beginsProxyHeader(first []byte) bool {
	return bytes.HasPrefix(first, []byte("PROXY")) || bytes.HasPrefix(first, []byte("\r\n\r\n\x00"))
}

// beginsHTTP reports whether a connection begins with a request of HTTP/1 or HTTP/2.
func beginsHTTP(first []byte) bool {
	if len(first) < 5 {
		return false
	}
	switch string(first[:5]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "DELET", "OPTIO", "PRI *":
		return true
	}
	return false
}
