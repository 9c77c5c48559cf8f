package peernet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/sys/directtcp"
	"github.com/kmsd/kmsd/internal/sys/writeguard"
)

const (
	// HandshakeTimeout is the timeout for dialing and the TLS handshake.
	HandshakeTimeout = 5 * time.Second
	// maxHandshakes limits concurrent incoming handshakes. Further connections are closed, and
	// members retry.
	maxHandshakes = 256
	// maxConns bounds the connections that are past their handshake, from all
	// members together.
	maxConns = 4096
)

// ErrNoAddress is returned when no address of the node is known.
var ErrNoAddress = errors.New("the node's address is not known")

// ErrHandshake is returned, with the cause, when TCP has connected but the TLS handshake has failed.
var ErrHandshake = errors.New("handshake")

// Config configures a Port. All fields except Gossip are required. The functions must be safe for
// concurrent use.
type Config struct {
	NodeID     string
	ListenAddr string // host:port
	Network    Network
	Logger     *slog.Logger
	// Gossip makes the port accept gossip connections too.
	Gossip bool
	// Wall and Boot are the node's clocks.
	Wall func() time.Time
	Boot func() time.Duration
	// Credentials returns the node's current credentials. It is called for each handshake.
	Credentials func() *trust.Credentials
	// Accept reports in a handshake whether a node with this key is a member.
	Accept trust.Accept
	// Member is like Accept, but consults only the current leader's state.
	Member trust.Accept
	// Resolve lists the possible addresses of a member, the likeliest first.
	Resolve func(nodeID string) []string
	// RPC serves a member's requests until the connection ends.
	RPC func(peer trust.Identity, c net.Conn)
	// Join serves a node that is not a member.
	Join func(c *tls.Conn)
}

// A Port is the node's cluster port: one listener for all protocols, and all
// connections in both directions, so that none outlives it. Safe for concurrent use.
type Port struct {
	cfg        Config
	listener   net.Listener
	protocols  []string      // the ALPN protocols for members
	handshakes chan struct{} // a token for each handshake
	raft       chan *conn
	gossip     chan net.Conn
	ctx        context.Context // canceled by Close
	cancel     context.CancelFunc

	mu     sync.Mutex
	conns  map[*conn]struct{}       // guarded by mu; nil once closed
	heard  map[string]*atomic.Int64 // guarded by mu; when each member last sent data, in ns on the boot clock
	routes map[string]route         // guarded by mu; by member
	served sync.WaitGroup
}

// A conn is a verified connection that the Port tracks.
type conn struct {
	*tls.Conn
	p    *Port
	peer trust.Identity // zero for a non-member
	// remembered is set if the peer was accepted only from this node's own record of the members,
	// and not from the current leader's state.
	remembered bool
	heard      *atomic.Int64 // nil for a non-member
}

// Read also records when the peer last sent data.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.heard != nil {
		c.heard.Store(int64(c.p.cfg.Boot()))
	}
	return n, err
}

// Close closes the connection and stops tracking it.
func (c *conn) Close() error {
	c.p.mu.Lock()
	delete(c.p.conns, c)
	c.p.mu.Unlock()
	// TLS sends a close_notify alert, which must not block on a peer that is not reading.
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	return c.Conn.Close()
}

// belowTLS prepares a socket for a TLS connection.
func belowTLS(raw net.Conn) net.Conn { return writeguard.Wrap(directtcp.Wrap(raw)) }

var errClosed = errors.New("the node is shutting down")

// Listen opens the port. Nothing is accepted before Start.
func Listen(cfg Config) (*Port, error) {
	l, err := cfg.Network.Listen(cfg.ListenAddr)
	if err != nil {
		return nil, err
	}
	protocols := []string{trust.ProtocolRaft, trust.ProtocolRPC}
	if cfg.Gossip {
		protocols = append(protocols, trust.ProtocolGossip)
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Port{
		cfg: cfg, listener: l, protocols: protocols,
		handshakes: make(chan struct{}, maxHandshakes), raft: make(chan *conn), gossip: make(chan net.Conn),
		ctx: ctx, cancel: cancel, conns: map[*conn]struct{}{}, heard: map[string]*atomic.Int64{}, routes: map[string]route{},
	}, nil
}

// Addr returns where the port listens.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// Gossip delivers the incoming gossip connections.
func (p *Port) Gossip() <-chan net.Conn { return p.gossip }

// Start starts accepting connections.
func (p *Port) Start() { p.served.Go(p.serve) }

func (p *Port) serve() {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			select {
			case <-p.ctx.Done():
				return
			case <-time.After(10 * time.Millisecond): // out of file descriptors: wait for some
				p.cfg.Logger.Warn("cannot accept a connection on the cluster port", "err", err)
				continue
			}
		}
		select {
		case p.handshakes <- struct{}{}:
			p.served.Go(func() { p.handleConn(c) })
		default:
			_ = c.Close()
		}
	}
}

// handleConn performs the handshake on a new connection and passes it to its protocol's handler.
func (p *Port) handleConn(raw net.Conn) {
	ctx, cancel := context.WithTimeout(p.ctx, HandshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	tc := tls.Server(belowTLS(raw), p.cfg.Credentials().Listen(p.cfg.Accept, p.cfg.Wall, p.protocols...))
	err := tc.HandshakeContext(ctx)
	<-p.handshakes
	stopped := stop()
	if !stopped || err != nil {
		_ = raw.Close()
		p.cfg.Logger.Warn("connection to the cluster port refused", "remote", raw.RemoteAddr().String(), "err", err)
		return
	}
	cancel()
	c, err := p.track(tc)
	if err != nil {
		return
	}
	p.route(c)
}

func (p *Port) route(c *conn) {
	switch c.ConnectionState().NegotiatedProtocol {
	case trust.ProtocolJoin:
		defer c.Close()
		p.cfg.Join(c.Conn)
	case trust.ProtocolRPC:
		defer c.Close()
		p.cfg.RPC(c.peer, c)
	case trust.ProtocolGossip:
		pass[net.Conn](p, p.gossip, c)
	default:
		pass(p, p.raft, c)
	}
}

// pass sends a connection to its receiver.
func pass[C net.Conn](p *Port, to chan<- C, c C) {
	select {
	case to <- c:
	case <-p.ctx.Done():
		_ = c.Close()
	}
}

// Review closes the connections whose peers are no longer allowed.
func (p *Port) Review(mayStay func(peer trust.Identity, remembered bool) bool) {
	p.mu.Lock()
	var gone []*conn
	for c := range p.conns {
		if c.peer.NodeID != "" && !mayStay(c.peer, c.remembered) {
			gone = append(gone, c)
		}
	}
	p.mu.Unlock()
	for _, c := range gone {
		p.cfg.Logger.Info("closing a connection to a node that is no longer a member", "node", c.peer.NodeID)
		_ = c.NetConn().Close() // its user gets an error and calls Close
	}
}

// track registers a connection, so that it is closed with the Port.
func (p *Port) track(tc *tls.Conn) (*conn, error) {
	c := &conn{Conn: tc, p: p}
	if cs := tc.ConnectionState(); cs.NegotiatedProtocol != trust.ProtocolJoin {
		peer, err := trust.Peer(cs)
		if err != nil {
			_ = tc.NetConn().Close()
			return nil, err
		}
		c.peer, c.remembered = peer, !p.cfg.Member(peer.NodeID, peer.SPKI)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil || len(p.conns) >= maxConns {
		_ = tc.NetConn().Close()
		return nil, errClosed
	}
	p.conns[c] = struct{}{}
	c.heard = p.lastHeard(c.peer.NodeID)
	// Check again, because the peer may have been removed after the check in the handshake.
	// From here on Review includes the connection.
	if c.peer.NodeID != "" && !p.cfg.Accept(c.peer.NodeID, c.peer.SPKI) {
		delete(p.conns, c)
		_ = tc.NetConn().Close()
		return nil, trust.ErrRefused
	}
	p.noteHost(c)
	return c, nil
}

// lastHeard returns the variable that records when a member last sent data, or nil for a
// non-member. The caller holds p.mu.
func (p *Port) lastHeard(nodeID string) *atomic.Int64 {
	if nodeID == "" {
		return nil
	}
	at := p.heard[nodeID]
	if at == nil {
		at = new(atomic.Int64)
		p.heard[nodeID] = at
	}
	return at
}

// HeardWithin reports whether the member sent data, over any protocol, at most ago before now. The
// handshake has authenticated the sender.
func (p *Port) HeardWithin(nodeID string, now, ago time.Duration) bool {
	p.mu.Lock()
	at := p.heard[nodeID]
	p.mu.Unlock()
	return at != nil && at.Load() > 0 && now-time.Duration(at.Load()) <= ago
}

// dial connects to a node for one protocol. The connection is verified to be with
// that node.
func (p *Port) dial(ctx context.Context, nodeID, protocol string) (*conn, error) {
	addrs := p.addresses(nodeID)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("dialing %s: %w", nodeID, ErrNoAddress)
	}
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	var errs []error
	for i, addr := range addrs {
		c, err := p.dialAt(ctx, addr, nodeID, protocol, len(addrs)-i)
		if err == nil {
			p.noteDialed(nodeID, addr)
			return c, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Reaches reports whether a member accepts a new connection for a protocol.
func (p *Port) Reaches(ctx context.Context, nodeID, protocol string) bool {
	c, err := p.dial(ctx, nodeID, protocol)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// DialAnybody connects over kmsd-gossip/1 to whichever member is at addr.
func (p *Port) DialAnybody(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	c, err := p.dialAt(ctx, addr, trust.AnyMember, trust.ProtocolGossip, 1)
	if err != nil {
		return nil, err // a nil *conn would be a non-nil net.Conn
	}
	return c, nil
}

// dialAt tries one address. share is the number of addresses that share the remaining time.
func (p *Port) dialAt(ctx context.Context, addr, nodeID, protocol string, share int) (*conn, error) {
	if end, ok := ctx.Deadline(); ok && share > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/time.Duration(share))
		defer cancel()
	}
	raw, err := p.cfg.Network.Dial(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("dialing %s: %w", nodeID, err)
	}
	tc := tls.Client(belowTLS(raw), p.cfg.Credentials().Client(protocol, nodeID, p.cfg.Accept, p.cfg.Wall))
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("%w with %s: %w", ErrHandshake, nodeID, err)
	}
	return p.track(tc)
}

// Close stops listening, cancels Raft's dials, closes every connection and waits for the Port's
// own goroutines.
func (p *Port) Close() error {
	p.mu.Lock()
	conns := p.conns
	p.conns = nil
	if conns != nil {
		p.cancel()
	}
	p.mu.Unlock()
	if conns == nil {
		return nil
	}
	err := p.listener.Close()
	for c := range conns {
		_ = c.NetConn().Close() // immediately, without a TLS close_notify
	}
	p.served.Wait()
	return err
}
