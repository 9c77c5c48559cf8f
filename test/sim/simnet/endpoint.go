package simnet

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// An Endpoint is one process's access to the network. It implements peernet.Network.
type Endpoint struct {
	// Sent, if set, is called after each write to a connection.
	Sent func()

	net  *Network
	host int
}

// Endpoint returns an endpoint for a new process on a host.
func (n *Network) Endpoint(host int) *Endpoint { return &Endpoint{net: n, host: host} }

// Close closes all of the process's sockets, as the kernel does when it exits. If the host has no
// power, the peers do not learn of it.
func (e *Endpoint) Close() {
	maps.DeleteFunc(e.net.listeners, func(_ netip.AddrPort, l *listener) bool { return l.endpoint == e })
	maps.DeleteFunc(e.net.sockets, func(_ netip.AddrPort, s *PacketConn) bool { return s.endpoint == e })
	for _, c := range slices.Clone(e.net.conns) {
		if c.endpoint == e {
			_ = c.Close()
		}
	}
}

// Listen listens on an address of the endpoint's host.
func (e *Endpoint) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	if e.net.listeners[at] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{endpoint: e, addr: at, backlog: make(chan *conn, 128), closed: make(chan struct{})}
	e.net.listeners[at] = l
	return l, nil
}

// Dial connects to an address. While the host is unreachable, it tries again every second.
func (e *Endpoint) Dial(ctx context.Context, addr string) (net.Conn, error) {
	at, err := e.resolve(ctx, addr)
	if err != nil {
		return nil, err
	}
	n, to := e.net, hostOf(at)
	for wait := n.link(e.host, to).streamLatency() + n.link(to, e.host).latency(); ; wait = time.Second {
		select {
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
		case <-time.After(wait):
		}
		if at.Addr() == n.IP(to) && n.passes(e.host, to) && n.passes(to, e.host) {
			return e.connect(at)
		}
	}
}

func (e *Endpoint) connect(at netip.AddrPort) (net.Conn, error) {
	l := e.net.listeners[at]
	if l == nil || e.net.rejects(e.host, hostOf(at)) || len(l.backlog) == cap(l.backlog) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	client, server := newConn(e, e.net.Addr(e.host, uint16(32768+e.net.packets%28000))), newConn(l.endpoint, at)
	client.peer, server.peer = server, client
	l.backlog <- server
	return client, nil
}

type listener struct {
	endpoint *Endpoint
	addr     netip.AddrPort
	backlog  chan *conn
	closed   chan struct{}
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	if l.endpoint.net.listeners[l.addr] != l {
		return net.ErrClosed
	}
	delete(l.endpoint.net.listeners, l.addr)
	close(l.closed)
	for len(l.backlog) > 0 {
		_ = (<-l.backlog).Close()
	}
	return nil
}
