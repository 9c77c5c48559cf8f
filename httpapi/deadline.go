package httpapi

import (
	"context"
	"sync"
	"time"
)

// lazyTimeout is the context of a call: the request's context with a timeout. It behaves like
// context.WithTimeout, but creates its timer only when Done, Err or AfterFunc is first called,
// which few calls do.
type lazyTimeout struct {
	context.Context
	start    time.Time
	deadline time.Time
	shedder  *shedder // if set, it may cancel the call

	mu       sync.Mutex
	limit    context.Context    // guarded by mu; nil until first needed
	cancel   context.CancelFunc // guarded by mu; cancels limit
	watch    *time.Timer        // guarded by mu; the shedder's first check
	canceled bool               // guarded by mu
}

func newLazyTimeout(request context.Context, limit time.Duration) *lazyTimeout {
	now := time.Now()
	return &lazyTimeout{Context: request, start: now, deadline: now.Add(limit)}
}

// end cancels the context and releases its resources.
func (p *lazyTimeout) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.canceled = true
	if p.cancel != nil {
		p.cancel()
	}
	if p.watch != nil {
		p.watch.Stop()
	}
}

func (p *lazyTimeout) limited() context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == nil {
		p.limit, p.cancel = context.WithDeadline(p.Context, p.deadline)
		if p.canceled {
			p.cancel()
		}
		if p.shedder != nil {
			p.watch = p.shedder.watch(p.limit, p.cancel, p.start)
		}
	}
	return p.limit
}

// Deadline, Done, Err and Value implement context.Context.
func (p *lazyTimeout) Deadline() (time.Time, bool) { return p.deadline, true }
func (p *lazyTimeout) Done() <-chan struct{}       { return p.limited().Done() }
func (p *lazyTimeout) Err() error                  { return p.limited().Err() }
func (p *lazyTimeout) Value(key any) any           { return p.Context.Value(key) }

// AfterFunc lets package context derive child contexts without a goroutine for each
// (context.AfterFunc).
func (p *lazyTimeout) AfterFunc(f func()) func() bool { return context.AfterFunc(p.limited(), f) }
