package transport

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCurrentNodesArePreferred(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e, reachable := &Endpoints{URLs: []string{"stale", "dead", "current"}}, false
		want := func(answer string, after time.Duration) {
			t.Helper()
			began := time.Now()
			got, err := Failover(t.Context(), e, func(ctx context.Context, url string) (string, error) {
				ctx.Value(staleKey{}).(*atomic.Bool).Store(url == "stale")
				if url == "dead" || url == "current" && !reachable {
					<-ctx.Done()
				}
				return url, ctx.Err()
			})
			if got != answer || err != nil || time.Since(began) != after {
				t.Errorf("got %q, %v after %v; want %q after %v", got, err, time.Since(began), answer, after)
			}
		}
		want("stale", hedgeDelay)
		want("stale", 0)
		reachable = true
		time.Sleep(searchEvery)
		want("current", 0)
	})
}
