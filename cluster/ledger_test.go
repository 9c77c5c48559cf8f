package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A ledger records what every later read must see: each acknowledged write, and everything that
// another reader has seen.
type ledger struct {
	mu          sync.Mutex
	obligations []obligation  // guarded by mu; in increasing index order
	keys        []string      // guarded by mu; IDs of the keys whose creation was acknowledged
	tried       string        // guarded by mu; the key that is being created
	moved       chan struct{} // guarded by mu; closed at the next acknowledgment

	broken         []string // guarded by mu; the violations
	logAtViolation string   // guarded by mu; the log before the first violation
}

// An obligation is an index that a client observed at some time.
type obligation struct {
	index uint64
	since time.Time
	why   string
}

// require records that all later reads must include index.
func (l *ledger) require(index uint64, why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(index, why)
}

// add is require for a caller that holds l.mu.
func (l *ledger) add(index uint64, why string) {
	if n := len(l.obligations); n == 0 || l.obligations[n-1].index < index {
		l.obligations = append(l.obligations, obligation{index, time.Now(), why})
	}
}

// acknowledged records that a key was created, and wakes the readers.
func (l *ledger) acknowledged(id string, index uint64, by int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(index, fmt.Sprintf("the write acknowledged by node %d", by))
	l.keys = append(l.keys, id)
	close(l.moved)
	l.moved = make(chan struct{})
}

// A claim is what a read must include, as of when it starts.
type claim struct {
	index uint64
	key   string // the last key created; "" for none
	at    time.Time
}

func (l *ledger) claim() claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := claim{at: time.Now()}
	if n := len(l.obligations); n > 0 {
		c.index = l.obligations[n-1].index
	}
	if n := len(l.keys); n > 0 {
		c.key = l.keys[n-1]
	}
	return c
}

// reportViolation records a violation and, for the first one, the log that led up to it.
func (b *bubble) reportViolation(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.broken) == 0 {
		b.logAtViolation = b.trace.last(60)
	}
	b.broken = append(b.broken, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// checkView checks the view that a reader got against its claim.
func (b *bubble) checkView(node int, c claim, v *fsm.View) {
	_, ok := v.Key(region, c.key)
	if v.Index() >= c.index && (ok || c.key == "") {
		return
	}
	missed := b.firstAfter(v.Index())
	b.reportViolation("node %d served index %d without %s at %d, %v before the read began",
		node, v.Index(), missed.why, missed.index, c.at.Sub(missed.since))
}

// firstAfter returns the first obligation that a state lacks.
func (l *ledger) firstAfter(index uint64) obligation {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, _ := slices.BinarySearchFunc(l.obligations, index+1, func(d obligation, index uint64) int { return cmp.Compare(d.index, index) })
	return l.obligations[min(i, len(l.obligations)-1)]
}

// traffic counts client activity.
type traffic struct {
	writes, reads, refusals, shown atomic.Int64
	leased                         atomic.Int64 // reads by a lease
	granted, inspected             atomic.Int64 // leases
}

// clients starts clients on all nodes, and returns a function that stops them.
func (b *bubble) clients() (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var all sync.WaitGroup
	for i := range b.nodes {
		all.Go(func() { b.write(ctx, i) })
		for range 2 {
			all.Go(func() { b.read(ctx, i) })
		}
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// view opens a View on a node and checks it.
func (b *bubble) view(ctx context.Context, i int, n *bubbleNode) (*fsm.View, error) {
	due := b.claim()
	_, _, leased := n.Lease()
	v, err := n.View(ctx)
	if err != nil {
		b.refusals.Add(1)
		return nil, err
	}
	b.reads.Add(1)
	if leased {
		b.leased.Add(1)
	}
	b.checkView(i, due, v)
	return v, nil
}

// write creates keys through a node until ctx is done.
func (b *bubble) write(ctx context.Context, i int) {
	for ctx.Err() == nil {
		if n := b.nodes[i].Load(); n != nil {
			b.writeOne(ctx, i, n)
		}
		pause(ctx, 20*time.Millisecond, 300*time.Millisecond)
	}
}

func (b *bubble) writeOne(ctx context.Context, i int, n *bubbleNode) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	id := newKeyID()
	b.mu.Lock()
	b.tried = id
	b.mu.Unlock()
	reply, err := n.Forward(ctx, []byte(id), nil)
	if err != nil {
		return
	}
	index, err := strconv.ParseUint(string(reply), 10, 64)
	if err != nil {
		b.t.Errorf("Forward through node %d: %q", i, reply)
		return
	}
	b.writes.Add(1)
	b.acknowledged(id, index, i)
}

// read reads on a node until ctx is done, especially just after a write was acknowledged.
func (b *bubble) read(ctx context.Context, i int) {
	for ctx.Err() == nil {
		b.mu.Lock()
		moved := b.moved
		b.mu.Unlock()
		select {
		case <-moved:
		case <-time.After(rand.N(100 * time.Millisecond)):
		case <-ctx.Done():
			return
		}
		if n := b.nodes[i].Load(); n != nil {
			b.readOne(ctx, i, n)
		}
	}
}

// readOne looks up the key that is being created and, like the service, responds only after the
// read barrier.
func (b *bubble) readOne(ctx context.Context, i int, n *bubbleNode) {
	ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	v, err := b.view(ctx, i, n)
	if err != nil {
		return
	}
	b.mu.Lock()
	tried := b.tried
	b.mu.Unlock()
	v.Key(region, tried)
	if n.Settle(ctx, v.MaxIndex()) == nil {
		b.shown.Add(1)
		b.require(v.MaxIndex(), fmt.Sprintf("what node %d had shown", i))
	}
}

// pause sleeps for a random time.
func pause(ctx context.Context, least, most time.Duration) {
	select {
	case <-time.After(least + rand.N(most-least)):
	case <-ctx.Done():
	}
}
