package peernet

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
)

// A Pool sends requests to members and keeps idle connections for reuse. A connection carries one
// request at a time. A Pool is safe for concurrent use.
type Pool struct {
	dial func(ctx context.Context, nodeID, protocol string) (net.Conn, error)
	// limit bounds the connections to one member. Further requests wait.
	limit int

	mu    sync.Mutex
	peers map[string]*poolPeer // guarded by mu
}

type poolPeer struct {
	slots chan struct{} // a token for each request in flight
	idle  []net.Conn    // guarded by the pool's mu
}

// NewPool returns a pool with at most limit connections to each member.
func NewPool(port *Port, limit int) *Pool {
	return &Pool{
		dial: func(ctx context.Context, nodeID, protocol string) (net.Conn, error) {
			c, err := port.dial(ctx, nodeID, protocol)
			if err != nil {
				return nil, err // a nil *conn would be a non-nil net.Conn
			}
			return c, nil
		},
		limit: limit, peers: map[string]*poolPeer{},
	}
}

// Call sends one request and waits for the reply until ctx is done. If fresh is set, it closes the
// idle connections and dials, because they are all dead after the peer restarts. An error means
// that there is no reply, and sent then reports whether the request may still have arrived.
func (p *Pool) Call(ctx context.Context, nodeID string, kind Kind, body []byte, fresh bool) (status Status, reply []byte, sent bool, err error) {
	peer := p.peer(nodeID)
	select {
	case peer.slots <- struct{}{}:
		defer func() { <-peer.slots }()
	case <-ctx.Done():
		return 0, nil, false, ctx.Err()
	}
	c, err := p.get(ctx, nodeID, peer, fresh)
	if err != nil {
		return 0, nil, false, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	status, reply, err = exchange(ctx, c, kind, body)
	stopped := stop()
	if !stopped || err != nil {
		_ = c.Close()
		if err == nil {
			return status, reply, true, nil
		}
		return 0, nil, true, fmt.Errorf("calling %s: %w", nodeID, err)
	}
	p.put(peer, c)
	return status, reply, true, nil
}

func exchange(ctx context.Context, c net.Conn, kind Kind, body []byte) (Status, []byte, error) {
	left := maxTimeLeft
	if d, ok := ctx.Deadline(); ok {
		left = time.Until(d)
	}
	if err := WriteRequest(c, kind, left, body); err != nil {
		return 0, nil, err
	}
	return ReadReply(c)
}

func (p *Pool) peer(nodeID string) *poolPeer {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer := p.peers[nodeID]
	if peer == nil {
		peer = &poolPeer{slots: make(chan struct{}, p.limit)}
		p.peers[nodeID] = peer
	}
	return peer
}

// CloseIdle closes the idle connections to a member.
func (p *Pool) CloseIdle(nodeID string) {
	peer := p.peer(nodeID)
	p.mu.Lock()
	idle := peer.idle
	peer.idle = nil
	p.mu.Unlock()
	for _, c := range idle {
		_ = c.Close()
	}
}

func (p *Pool) get(ctx context.Context, nodeID string, peer *poolPeer, fresh bool) (net.Conn, error) {
	if fresh {
		p.CloseIdle(nodeID)
		return p.dial(ctx, nodeID, trust.ProtocolRPC)
	}
	p.mu.Lock()
	if n := len(peer.idle); n > 0 {
		c := peer.idle[n-1]
		peer.idle = peer.idle[:n-1]
		p.mu.Unlock()
		return c, nil
	}
	p.mu.Unlock()
	return p.dial(ctx, nodeID, trust.ProtocolRPC)
}

// Connect ensures that there is an idle connection for the next call, dialing if there is none. If
// fresh is set, it always dials.
func (p *Pool) Connect(ctx context.Context, nodeID string, fresh bool) error {
	peer := p.peer(nodeID)
	c, err := p.get(ctx, nodeID, peer, fresh)
	if err == nil {
		p.put(peer, c)
	}
	return err
}

// put keeps a connection for the next request. Port.Close eventually closes it.
func (p *Pool) put(peer *poolPeer, c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer.idle = append(peer.idle, c)
}
