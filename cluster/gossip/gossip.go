package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// ErrClosed is returned by calls after Close, and by Join after Leave.
var ErrClosed = errors.New("gossip: closed")

// A Gossip runs the gossip protocol for this node. It is safe for concurrent use.
type Gossip struct {
	cfg       Config
	address   string // the advertised cluster address
	started   int64  // milliseconds since 1970
	transport *transport
	roster    *roster
	meta      *metaSource
	log       *logWriter
	metrics   *metrics
	list      *memberlist.Memberlist

	ctx    context.Context // canceled to stop maintain
	cancel context.CancelFunc
	loop   sync.WaitGroup
	kick   chan struct{}

	mu      sync.Mutex
	pending map[string]bool // guarded by mu: addresses of Join that did not answer

	lifecycleMu sync.Mutex // serializes Leave and Close
	closed      bool       // guarded by life
}

// Start binds the port and starts gossip. To contact other nodes, call Join or set Config.Peers,
// whose addresses are tried within a second. Start fails if the configuration is incomplete, the
// metadata is invalid (ErrMeta) or the port cannot be bound. An unresolvable name is not an error.
func Start(cfg Config) (*Gossip, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	keys, err := newRing(cfg.ClusterID, cfg.Keys)
	if err != nil {
		return nil, err
	}
	cfg.Keys = nil // the ring has them
	g := &Gossip{
		cfg: cfg, started: time.Now().UnixMilli(), meta: &metaSource{}, log: newLogWriter(cfg.Logger),
		kick: make(chan struct{}, 1), pending: map[string]bool{},
	}
	g.roster = &roster{self: cfg.NodeID, known: cfg.Known, records: map[string]*record{}}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	if err := g.open(keys); err != nil {
		g.cancel()
		return nil, err
	}
	g.loop.Go(g.maintain)
	return g, nil
}

func (g *Gossip) open(keys *ring) error {
	udp, bound, err := g.cfg.Listen(g.cfg.Bind)
	if err != nil {
		return err
	}
	var at netip.AddrPort
	if at, g.address, err = advertised(g.ctx, &g.cfg, bound); err != nil {
		_ = udp.Close()
		return err
	}
	encoded, err := g.encodeMeta()
	if err != nil {
		_ = udp.Close()
		return err
	}
	g.meta.encoded.Store(&encoded)
	if g.metrics, err = newMetrics(g.cfg.Registerer, g.roster.alive); err != nil {
		_ = udp.Close()
		return fmt.Errorf("gossip: registering metrics: %w", err)
	}
	g.roster.refused = g.metrics.refused.Inc
	g.transport = newTransport(context.Background(), &g.cfg, udp, at, keys, g.metrics)
	g.transport.start()
	if g.list, err = memberlist.Create(g.cfg.memberlist(g.transport, g.roster, g.meta, g.log)); err != nil {
		_ = g.transport.Shutdown()
		g.metrics.unregister()
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// Addr returns the address, host:port, that the node last reported. The host may be a DNS
// name, to be resolved at each dial. It returns false if gossip does not know the node. The
// address is only a hint. The handshake checks which node answers, and the stored address
// should be tried as well.
func (g *Gossip) Addr(nodeID string) (string, bool) {
	m, ok := g.roster.member(nodeID)
	return m.Addr, ok
}

// Alive reports whether the node seems alive, and whether gossip has heard of it at all.
// This is only a hint: a live node may seem dead for some seconds, and for as long as a
// holder of the gossip key claims so.
func (g *Gossip) Alive(nodeID string) (alive, known bool) {
	m, ok := g.roster.member(nodeID)
	return m.Alive, ok
}

// Member returns everything that gossip knows about a node. All of it is only a hint.
func (g *Gossip) Member(nodeID string) (Member, bool) { return g.roster.member(nodeID) }

// SetKeys replaces the gossip keys, starting with the next packet. The first key is used to
// encrypt, and all are tried to decrypt. To rotate without packet loss, set {old, new} on every
// member, then {new, old} on every member, and finally {new}. The keys are copied. SetKeys fails
// and changes nothing unless there are 1 to 8 keys of 32 bytes each.
func (g *Gossip) SetKeys(keys [][]byte) error {
	r, err := newRing(g.cfg.ClusterID, keys)
	if err != nil {
		return err
	}
	g.transport.keys.Store(r)
	return nil
}

// Leave announces that this node is stopping, so that the others need not wait for failure
// detection and the node can return at another address immediately. It waits until one member has
// been notified or the timeout, at least a millisecond, expires. If it fails, the others just
// notice later. The node cannot rejoin afterward; call Close next.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.lifecycleMu.Lock()
	defer g.lifecycleMu.Unlock()
	if g.closed {
		return ErrClosed
	}
	g.cancel()
	if err := g.list.Leave(max(timeout, time.Millisecond)); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// Close stops gossip without notifying the other nodes. When it returns, the port is free, no
// stream is open, and no function of the Config is running or will be called. It is idempotent.
func (g *Gossip) Close() error {
	g.lifecycleMu.Lock()
	defer g.lifecycleMu.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	g.log.silent.Store(true)
	g.cancel()
	err := g.list.Shutdown()
	g.roster.close()
	g.loop.Wait()
	g.metrics.unregister()
	return err
}
