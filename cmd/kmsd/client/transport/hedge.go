package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// maxHedges is how often a read is sent again to the same URL while its first attempt runs. All of them
// begin within the three seconds that the Kubernetes API server waits for its plugin.
const maxHedges = 3

// hedgeBudget is how many unanswered hedges a client may send within hedgeDelay. It keeps the hedges of many
// calls from multiplying an overload.
const hedgeBudget = 8

// hedged returns an attempt that is sent again on another connection while it gets no answer, because the URL
// may lead to several nodes. It returns the first definitive answer, or else the first attempt's failure.
func hedged[T any](e *Endpoints, attempt func(context.Context, string) (T, error)) func(context.Context, string) (T, error) {
	return func(parent context.Context, url string) (T, error) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(parent)
		defer cancel()

		answers := make(chan answer[T], 1+maxHedges)
		hedge := func(index int) {
			if release, ok := e.awaitHedgeSlot(ctx); ok {
				defer release()
				answers <- ask(ctx, index, url, attempt)
			}
		}
		began := time.Now()
		tick := time.NewTicker(hedgeDelay)
		defer tick.Stop()
		running.Go(func() { answers <- ask(ctx, 0, url, attempt) })
		for hedges := 0; ; {
			select {
			case a := <-answers:
				if a.isDefinitive() || a.index == 0 {
					setStale(parent, a.stale)
					return a.out, a.err
				}
			case <-tick.C:
				if hedges < maxHedges && ctx.Err() == nil {
					hedges++
					e.reconnectOnceAfter(began)
					index := hedges
					running.Go(func() { hedge(index) })
				}
			}
		}
	}
}

// ask makes one attempt.
func ask[T any](ctx context.Context, index int, url string, attempt func(context.Context, string) (T, error)) answer[T] {
	var stale atomic.Bool
	out, err := attempt(context.WithValue(ctx, staleKey{}, &stale), url)
	return answer[T]{index, out, err, stale.Load()}
}

// awaitHedgeSlot takes a share of hedgeBudget. It is returned by release, or else after hedgeDelay.
func (e *Endpoints) awaitHedgeSlot(ctx context.Context) (release func(), ok bool) {
	e.makeSlots.Do(func() { e.hedgeSlots = make(chan struct{}, hedgeBudget) })
	select {
	case e.hedgeSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, false
	}
	free := func() { <-e.hedgeSlots }
	expiry := time.AfterFunc(hedgeDelay, free)
	return func() {
		if expiry.Stop() {
			free()
		}
	}, true
}

// reconnectOnceAfter closes the idle connections, which may all lead to the silent node. If that has
// happened since the given time, the idle ones have answered recently, and are the best choice.
func (e *Endpoints) reconnectOnceAfter(t time.Time) {
	if last := e.swept.Load(); last == nil || last.Before(t) {
		e.swept.Store(new(time.Now()))
		e.Reconnect()
	}
}
