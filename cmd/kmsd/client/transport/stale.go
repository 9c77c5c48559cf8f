package transport

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// searchEvery is how often a client of a stale node looks for a current one. A search can take hedgeDelay.
const searchEvery = 5 * time.Second

// staleKey is the context key of an attempt's *atomic.Bool, which a stale response sets.
type staleKey struct{}

// reportStale tells failover whether an attempt's response is stale.
func reportStale(ctx context.Context, h http.Header) { setStale(ctx, h.Get(admin.StaleHeader) != "") }

func setStale(ctx context.Context, stale bool) {
	if flag, ok := ctx.Value(staleKey{}).(*atomic.Bool); ok {
		flag.Store(stale)
	}
}

// trackKey is the context key of the flag that TrackStale returns.
type trackKey struct{}

// TrackStale returns a context, and a flag that is set once a call with it has returned a stale answer.
func TrackStale(ctx context.Context) (context.Context, *atomic.Bool) {
	stale := new(atomic.Bool)
	return context.WithValue(ctx, trackKey{}, stale), stale
}

// trackAnswer sets TrackStale's flag if the answer that a call returns is stale.
func trackAnswer(ctx context.Context, stale bool) {
	if flag, ok := ctx.Value(trackKey{}).(*atomic.Bool); ok && stale {
		flag.Store(true)
	}
}

func (e *Endpoints) shouldSearch() bool {
	last := e.searched.Load()
	return last == nil || time.Since(*last) >= searchEvery
}

// preferCurrent waits briefly for the pending attempts. It returns a current node's answer, or else the stale one.
func preferCurrent[T any](e *Endpoints, stale answer[T], answers <-chan answer[T], pending int) answer[T] {
	timeout := time.After(hedgeDelay)
	for ; pending > 0; pending-- {
		select {
		case a := <-answers:
			if a.isDefinitive() && !a.stale {
				return a
			}
		case <-timeout:
			pending = 0
		}
	}
	e.searched.Store(new(time.Now()))
	return stale
}
