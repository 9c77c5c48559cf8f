package transport

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func responseError(status int, code string) error {
	return &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}},
		Err:      &smithy.GenericAPIError{Code: code},
	}
}

// fakeNodes behave as their URLs say, and record the attempts.
type fakeNodes struct {
	mu      sync.Mutex
	tried   []string
	running int
}

func (f *fakeNodes) note(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fakeNodes) attempt(ctx context.Context, url string) (string, error) {
	f.note(func() { f.tried, f.running = append(f.tried, url), f.running+1 })
	defer f.note(func() { f.running-- })
	switch url {
	case "dead":
		return "", syscall.ECONNREFUSED
	case "hung":
		<-ctx.Done()
		return "", ctx.Err()
	case "slow":
		time.Sleep(2 * time.Second)
	case "leaderless":
		return "", responseError(503, "ServiceUnavailableException")
	case "throttled":
		return "", responseError(400, "ThrottlingException")
	case "proxy":
		return "", responseError(404, "UnknownError")
	case "denies":
		return "", responseError(400, "AccessDeniedException")
	}
	return url, nil
}

func TestFailover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		urls     []string
		want     string
		attempts int
		took     time.Duration
	}{
		{[]string{"good", "dead"}, "good", 1, 0},
		{[]string{"dead", "leaderless", "throttled", "proxy", "good"}, "good", 5, 0},
		{[]string{"hung", "good"}, "good", 2, 750 * time.Millisecond},
		{[]string{"slow", "dead"}, "slow", 2, 2 * time.Second},
		{[]string{"denies", "good"}, "", 1, 0},
		{[]string{"dead", "leaderless"}, "", 8, 3 * time.Second},
		{[]string{"hung"}, "", 3, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes fakeNodes
			start := time.Now()
			got, err := Failover(t.Context(), &Endpoints{URLs: c.urls}, nodes.attempt)
			if took := time.Since(start); got != c.want || (err == nil) != (got != "") || len(nodes.tried) != c.attempts || took != c.took {
				t.Errorf("%v: got %q, %v after %v and %v; want %q after %d attempts and %v", c.urls, got, err, nodes.tried, took, c.want, c.attempts, c.took)
			}
			if nodes.running != 0 {
				t.Errorf("%v: %d attempts are still running", c.urls, nodes.running)
			}
		})
	}
}

func TestFailoverRemembersTheEndpointThatAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var nodes fakeNodes
		e := &Endpoints{URLs: []string{"hung", "good"}}
		for range 3 {
			if _, err := Failover(t.Context(), e, nodes.attempt); err != nil {
				t.Fatal(err)
			}
		}
		if want := []string{"hung", "good", "good", "good"}; !slices.Equal(nodes.tried, want) {
			t.Errorf("tried %v, want %v", nodes.tried, want)
		}
	})
}

func TestFailoverStopsWhenCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		start := time.Now()
		_, err := Failover(ctx, &Endpoints{URLs: []string{"hung", "dead"}}, new(fakeNodes).attempt)
		if !errors.Is(err, context.Canceled) || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}
