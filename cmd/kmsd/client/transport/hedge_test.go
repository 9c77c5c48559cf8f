package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHedgesOfALoneURL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		nodes      []string // that the attempts reach; the last one repeats
		want       string
		attempts   int
		reconnects int
		took       time.Duration
	}{
		{[]string{"good"}, "good", 1, 0, 0},
		{[]string{"hung", "hung", "good"}, "good", 3, 1, 1500 * time.Millisecond},
		{[]string{"slow", "throttled"}, "slow", 3, 1, 2 * time.Second},
		{[]string{"hung", "denies"}, "", 2, 1, 750 * time.Millisecond},
		{[]string{"throttled"}, "", 4, 0, 3 * time.Second}, // a refusal causes no hedge
		{[]string{"hung"}, "", 12, 3, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes fakeNodes
			var attempts atomic.Int64
			reconnects := 0
			e := &Endpoints{URLs: []string{"balancer"}, Reconnect: func() { reconnects++ }}
			start := time.Now()
			got, err := Failover(t.Context(), e, func(ctx context.Context, _ string) (string, error) {
				return nodes.attempt(ctx, c.nodes[min(int(attempts.Add(1)), len(c.nodes))-1])
			})
			took := time.Since(start)
			if got != c.want || (err == nil) != (got != "") || len(nodes.tried) != c.attempts || reconnects != c.reconnects || took != c.took {
				t.Errorf("%v: got %q, %v after %v, %v and %d reconnects", c.nodes, got, err, took, nodes.tried, reconnects)
			}
			if nodes.running != 0 {
				t.Errorf("%v: %d attempts are still running", c.nodes, nodes.running)
			}
		})
	}
}

// All calls leave a node that hangs. If every node is slow, only a few calls are hedged.
func TestHedgesOfManyCalls(t *testing.T) {
	t.Parallel()
	const calls = 100
	for _, c := range []struct {
		first, hedge string
		attempts     int
	}{{"hung", "good", 2 * calls}, {"slow", "slow", calls + 2*hedgeBudget}} {
		synctest.Test(t, func(t *testing.T) {
			var nodes fakeNodes
			e := &Endpoints{URLs: []string{"balancer"}, Reconnect: func() {}}
			var all sync.WaitGroup
			for range calls {
				all.Go(func() {
					var isHedge atomic.Bool
					_, err := Failover(t.Context(), e, func(ctx context.Context, _ string) (string, error) {
						if isHedge.Swap(true) {
							return nodes.attempt(ctx, c.hedge)
						}
						return nodes.attempt(ctx, c.first)
					})
					if err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			if len(nodes.tried) != c.attempts {
				t.Errorf("%s, then %s: %d attempts, want %d", c.first, c.hedge, len(nodes.tried), c.attempts)
			}
		})
	}
}

func TestHedgeReportsOnlyTheAnswersStaleness(t *testing.T) {
	t.Parallel()
	for _, winnerIsStale := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int64
			ctx, stale := TrackStale(t.Context())
			e := &Endpoints{URLs: []string{"balancer"}, Reconnect: func() {}}
			_, err := Failover(ctx, e, func(ctx context.Context, _ string) (string, error) {
				if attempts.Add(1) == 1 {
					<-ctx.Done()
					setStale(ctx, !winnerIsStale)
					return "", ctx.Err()
				}
				setStale(ctx, winnerIsStale)
				return "good", nil
			})
			if err != nil || stale.Load() != winnerIsStale {
				t.Errorf("got %v and stale %v, want %v", err, stale.Load(), winnerIsStale)
			}
		})
	}
}
