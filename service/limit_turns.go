package service

import (
	"context"
	"sync"
	"time"
)

// turns makes accounts take turns in a pool whose calls are slow. Each account queues its own calls,
// and passes on only as many as the pool has slots. A call therefore waits for at most that many calls
// of each other account, however many they send.
//
// Its semaphores are channels, because those serve their waiters in order.
type turns struct {
	slots    chan struct{}
	mu       sync.Mutex
	accounts map[string]*accountQueue // guarded by mu
}

// An accountQueue exists while its account has a running or waiting call.
type accountQueue struct {
	account string
	places  chan struct{} // the calls that hold a slot or are next to get one
	calls   int64         // guarded by turns.mu
}

// newFairPool returns a pool in which accounts take turns. Each account has a queue of the given size.
func newFairPool(limit, queue int64, timeout time.Duration) *pool {
	p := newPool(limit, queue, timeout)
	p.turns = &turns{slots: make(chan struct{}, limit), accounts: map[string]*accountQueue{}}
	return p
}

// awaitTurn waits up to p.timeout until a slot is reserved for the account. It returns
// ThrottlingException if the account's queue is full or the wait times out. After it succeeds, the
// caller must call end, once it has released the slot.
func (p *pool) awaitTurn(ctx context.Context, account string) (end func(), err error) {
	t := p.turns
	q, calls := t.join(account)
	if calls > p.limit+p.queue || !p.reserve(ctx, q) {
		t.leave(q)
		p.refused.Add(1)
		return nil, errThrottled
	}
	return func() {
		<-t.slots
		<-q.places
		t.leave(q)
	}, nil
}

func (p *pool) reserve(ctx context.Context, q *accountQueue) bool {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if !takePlace(ctx, q.places) {
		return false
	}
	if !takePlace(ctx, p.turns.slots) {
		<-q.places
		return false
	}
	return true
}

// takePlace takes a free place even if ctx is done, as pool.acquire does.
func takePlace(ctx context.Context, semaphore chan struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	default:
	}
	select {
	case semaphore <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// join adds a call to the account's queue, and returns how many calls the account now has.
func (t *turns) join(account string) (q *accountQueue, calls int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q = t.accounts[account]; q == nil {
		q = &accountQueue{account: account, places: make(chan struct{}, cap(t.slots))}
		t.accounts[account] = q
	}
	q.calls++
	return q, q.calls
}

func (t *turns) leave(q *accountQueue) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q.calls--; q.calls == 0 {
		delete(t.accounts, q.account)
	}
}
