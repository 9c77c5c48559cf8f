package kmsclient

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

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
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
			got, err := failover(t.Context(), &endpoints{urls: c.urls}, nodes.attempt)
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
		e := &endpoints{urls: []string{"hung", "good"}}
		for range 3 {
			if _, err := failover(t.Context(), e, nodes.attempt); err != nil {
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
		_, err := failover(ctx, &endpoints{urls: []string{"hung", "dead"}}, new(fakeNodes).attempt)
		if !errors.Is(err, context.Canceled) || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}

func TestUnavailableKeyIsNoOutage(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{"KeyUnavailableException": false, "KMSInternalException": true} {
		err := request{}.explain(&unavailableError{[]string{"a", "b"}, []error{syscall.ECONNREFUSED, responseError(500, code)}})
		if CauseOf(err) != Unavailable || AffectsAllKeys(err) != want {
			t.Errorf("%s: got cause %d, and AffectsAllKeys is not %t", code, CauseOf(err), want)
		}
	}
}

func TestHungCredentialSourcesTimeOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hung := aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			<-ctx.Done()
			return aws.Credentials{}, ctx.Err()
		})
		hungSTS := aws.NewCredentialsCache(aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			_, err := callSTS(ctx, new(roleSessions), new(int), nil, func(ctx context.Context, _ *int, _ ...func(*sts.Options)) (*int, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			})
			return aws.Credentials{}, err
		}))
		for want, provider := range map[time.Duration]aws.CredentialsProvider{credentialsTimeout: hung, callTimeout: hungSTS} {
			c, start := &Client{sources: &sources{cfg: aws.Config{Credentials: provider}}, endpoints: &endpoints{urls: []string{"unused"}}}, time.Now()
			if _, err := c.KeyARN(t.Context(), testKey); CauseOf(err) != Unavailable || time.Since(start) != want {
				t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(start), want)
			}
		}
	})
}
