package httpapi

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/sys/directtcp"
	"github.com/kmsd/kmsd/internal/sys/writeguard"
)

// connections tracks the open connections of one or more listeners, up to limit. When all slots are
// taken, the connection that has been idle longest is closed to admit the next one, so a client
// that opens very many connections cannot lock out other clients or health checks. A connection
// that is running a call, or has just finished one, stays open.
type connections struct {
	limit    int
	memory   *memory
	rawCalls bool // sockets are read and written through package directtcp

	mu   sync.Mutex
	open map[*connection]struct{} // guarded by mu
	// candidates are the connections to evict next, longest idle first, each with its lastActive at
	// the time of the search. One search serves many evictions. Guarded by mu.
	candidates []evictionCandidate
	evicted    atomic.Uint64 // closed to admit new connections
}

type evictionCandidate struct {
	*connection
	lastActive int64
}

const (
	// searchShare sets how many candidates a search keeps: one in searchShare.
	searchShare = 64
	// slotPoll is how often an accepted connection checks for a free slot while all others are
	// running calls.
	slotPoll = 10 * time.Millisecond
)

func newConnections(limit int, m *memory) *connections {
	return &connections{limit: limit, memory: m, open: map[*connection]struct{}{}}
}

// add gives a connection a slot, and returns the connection that the caller must close in exchange,
// or nil. It reports false if no slot is free and no connection can be evicted.
func (a *connections) add(c *connection) (victim *connection, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.open) >= a.limit {
		victim = a.longestIdle()
		if victim == nil {
			return nil, false
		}
		delete(a.open, victim)
		a.evicted.Add(1)
	}
	a.open[c] = struct{}{}
	return victim, true
}

// longestIdle returns the evictable connection that has been idle longest. a.mu is held.
func (a *connections) longestIdle() *connection {
	now := time.Now().UnixNano()
	for range 2 {
		for len(a.candidates) > 0 {
			next := a.candidates[0]
			a.candidates = a.candidates[1:]
			if _, open := a.open[next.connection]; open && next.evictable(now) && next.connection.lastActive.Load() == next.lastActive {
				return next.connection
			}
		}
		a.search(now)
	}
	return nil
}

// search fills candidates. a.mu is held.
func (a *connections) search(now int64) {
	found := make([]evictionCandidate, 0, len(a.open))
	for c := range a.open {
		if c.evictable(now) {
			found = append(found, evictionCandidate{c, c.lastActive.Load()})
		}
	}
	slices.SortFunc(found, func(a, b evictionCandidate) int { return cmp.Compare(a.lastActive, b.lastActive) })
	a.candidates = slices.Clone(found[:min(len(found), 1+len(found)/searchShare)])
}

// closeIdle closes the connections that have carried a call and are now idle. Those of health checks
// stay open.
func (a *connections) closeIdle() {
	for _, c := range a.idle() {
		_ = c.Close() // the error is of no use here
	}
}

func (a *connections) idle() (idle []*connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	for c := range a.open {
		flushed := now.Sub(time.Unix(0, c.lastActive.Load())) > flushGrace
		if c.lastCall.Load() != 0 && c.requests.Load() == 0 && flushed {
			idle = append(idle, c)
		}
	}
	return idle
}

func (a *connections) remove(c *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.open, c)
}

func (a *connections) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.open)
}

// listener adds accepted connections to a connections set, which several listeners may share.
type listener struct {
	net.Listener
	all    *connections
	secure bool // its connections carry TLS
	closed chan struct{}
	once   sync.Once
}

func (a *connections) listen(l net.Listener) *listener {
	return &listener{Listener: l, all: a, closed: make(chan struct{})}
}

// Accept returns the next connection. It waits for a slot only while all connections are running
// calls.
func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if l.all.rawCalls {
		accepted = directtcp.Wrap(accepted)
	}
	if l.secure {
		accepted = writeguard.Wrap(accepted)
	}
	c := &connection{Conn: accepted, all: l.all}
	c.lastActive.Store(time.Now().UnixNano())
	for {
		victim, ok := l.all.add(c)
		if victim != nil {
			_ = victim.Close() // the error is of no use here
		}
		if ok {
			return c, nil
		}
		select {
		case <-l.closed:
			return nil, errors.Join(net.ErrClosed, accepted.Close())
		case <-time.After(slotPoll):
		}
	}
}

// Close also wakes an Accept that is waiting for a slot.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
