package httpapi

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// balancerDelay is how long a load balancer may need to notice that a node is not ready. An earlier
	// refusal could spend all of a client's retries on the same node.
	balancerDelay = 2 * time.Second
	// refusalDelay is the least time that a shed call takes. If no node can serve, it limits the rate of
	// reconnections.
	refusalDelay = time.Second
	// shedPoll is how often a waiting call checks whether the node can serve.
	shedPoll = 100 * time.Millisecond
	// outageGap is the time without any check after which a failed one begins a new outage.
	outageGap = 5 * time.Second
	// sweepEvery limits how often idle connections are closed, because that visits every connection.
	sweepEvery = time.Second
)

// A shedder sends clients elsewhere while the node cannot serve. Many load balancers steer only new
// connections, and SDKs retry on the connection that they have.
type shedder struct {
	cannotServe func() bool
	connections *connections

	failing atomic.Bool // the latest check has failed

	mu          sync.Mutex // taken only while the node cannot serve
	since, last time.Time  // guarded by mu; the first and the latest failed check of the current outage
	swept       time.Time  // guarded by mu
}

// check reports whether the node cannot serve and, if so, whether a call that began at start has
// waited long enough to be refused.
func (s *shedder) check(start time.Time) (cannotServe, due bool) {
	if !s.cannotServe() {
		s.failing.Store(false)
		return false, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	wasFailing := s.failing.Swap(true)
	if !wasFailing || now.Sub(s.last) > outageGap {
		s.since = now
	}
	s.last = now
	return true, now.Sub(s.since) >= balancerDelay && now.Sub(start) >= refusalDelay
}

// watch cancels a waiting call once it is due to be refused. Otherwise it could wait for a stalled disk until
// its timeout. It stops when ctx is done. Stopping the returned timer saves a quick call the first check.
func (s *shedder) watch(ctx context.Context, cancel context.CancelFunc, start time.Time) *time.Timer {
	return time.AfterFunc(shedPoll, func() {
		if ctx.Err() != nil {
			return
		}
		if _, due := s.check(start); due {
			cancel()
			return
		}
		s.watch(ctx, cancel, start)
	})
}

// delay holds back the refusal of a call until it is due, or until the node can serve again.
func (s *shedder) delay(ctx context.Context, start time.Time) {
	for {
		cannotServe, due := s.check(start)
		if !cannotServe || due || !sleep.For(ctx, shedPoll) {
			return
		}
	}
}

// sweep closes the rest of the clients' pools. Each of those connections would cost an attempt.
func (s *shedder) sweep() {
	s.mu.Lock()
	due := time.Since(s.swept) >= sweepEvery
	if due {
		s.swept = time.Now()
	}
	s.mu.Unlock()
	if due {
		s.connections.closeIdle()
	}
}

// shed ends the connection of a failed request, and the idle ones, if the node cannot serve. Only AWS
// calls are delayed: operators and key store clients need the answer at once.
func (x *exchange) shed() {
	s := x.server.shedder
	if x.isAWSCall {
		s.delay(x.r.Context(), x.start)
	}
	if s.cannotServe() {
		x.w.Header()["Connection"] = closing // HTTP/2 sends GOAWAY instead
		s.sweep()
	}
}
