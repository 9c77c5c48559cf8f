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

// hedged returns an attempt that is sent again on another connection while it gets no answer, because the URL
// may lead to several nodes. It returns the first definitive answer, or else the first attempt's failure.
func hedged[T any](e *Endpoints, attempt func(context.Context, string) (T, error)) func(context.Context, string) (T, error) {
	return func(parent context.Context, url string) (T, error) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(parent)
		defer cancel()

		answers := make(chan answer[T], 1+maxHedges)
		start := func(index int) { running.Go(func() { answers <- ask(ctx, index, url, attempt) }) }
		began := time.Now()
		tick := time.NewTicker(hedgeDelay)
		defer tick.Stop()
		start(0)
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
					start(hedges)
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

// reconnectOnceAfter closes the idle connections, which may all lead to the silent node. If that has
// happened since the given time, the idle ones have answered recently, and are the best choice.
func (e *Endpoints) reconnectOnceAfter(t time.Time) {
	if last := e.swept.Load(); last == nil || last.Before(t) {
		e.swept.Store(new(time.Now()))
		e.Reconnect()
	}
}
