package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
)

const (
	// attemptTimeout limits one request to one endpoint.
	attemptTimeout = 10 * time.Second
	// hedgeDelay is how long an endpoint may take before the next one is tried as well. It is well
	// below the three seconds that the Kubernetes API server waits for its plugin.
	hedgeDelay = 750 * time.Millisecond
	// CallTimeout limits a call with all its attempts. A slow call only starts no further round after it.
	CallTimeout = 30 * time.Second
)

// backoff lists the pauses between rounds over all endpoints. Together they outlast the election of
// a new leader.
var backoff = []time.Duration{200 * time.Millisecond, 800 * time.Millisecond, 2 * time.Second}

// Endpoints are the URLs of one service. An empty URL stands for AWS's endpoint in the call's Region.
type Endpoints struct {
	URLs []string
	// NoWait makes calls fail after one round, for callers that ask about one particular node.
	NoWait bool
	// Reconnect closes the client's idle connections, which must use HTTP/1.1. If it is set, a lone URL may be a
	// load balancer's, and a quick read that gets no answer is sent again on another connection.
	Reconnect func()

	preferred atomic.Int32              // index of the last endpoint that answered
	searched  atomic.Pointer[time.Time] // when no endpoint but a stale one last answered
	swept     atomic.Pointer[time.Time] // when Reconnect was last called

	makeSlots  sync.Once
	hedgeSlots chan struct{}
}

// Current returns the endpoint that last answered, or else the first.
func (e *Endpoints) Current() string { return e.URLs[e.preferred.Load()] }

// UnavailableError has the last error of each endpoint, none of which gave a definitive answer.
type UnavailableError struct {
	URLs []string
	Errs []error
}

func (e *UnavailableError) Unwrap() []error { return e.Errs }
func (e *UnavailableError) Error() string   { return e.Describe(error.Error) }

// Describe lists the endpoints, each with the text that reason returns for its error.
func (e *UnavailableError) Describe(reason func(error) string) string {
	var reasons []string
	for i, err := range e.Errs {
		reasons = append(reasons, strings.TrimPrefix(e.URLs[i]+": "+reason(err), ": "))
	}
	return strings.Join(reasons, "; ")
}

// A finalError is the failure of an attempt that must not be repeated on any endpoint.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

func isFinal(err error) bool {
	_, final := errors.AsType[finalError](err)
	return final
}

var errNotTried = errors.New("not tried, because the call cannot safely be repeated")

// mayPass reports whether a short wait could help. It does not help against an untrusted certificate.
func mayPass(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted
}

// A schedule says when a call's attempts start and end. A zero duration sets no limit.
type schedule struct {
	serial         bool          // attempts must never overlap
	cheap          bool          // they may even overlap on one URL
	hedge          time.Duration // until the next endpoint is tried as well
	attempt, total time.Duration // timeouts
}

var quickRead = schedule{cheap: true, hedge: hedgeDelay, attempt: attemptTimeout, total: CallTimeout}

func (s schedule) hedgeTimer() <-chan time.Time {
	if s.hedge == 0 {
		return nil
	}
	return time.After(s.hedge)
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// Failover returns the first definitive answer of any endpoint. It is for calls through AWS's SDK, whose
// HTTP client must be Checked. attempt must be safe to repeat. No attempt is running when it returns, so
// the caller may then wipe the request.
func Failover[T any](ctx context.Context, e *Endpoints, attempt func(ctx context.Context, url string) (T, error)) (T, error) {
	return failover(ctx, e, quickRead, attempt)
}

func failover[T any](parent context.Context, e *Endpoints, s schedule, attempt func(context.Context, string) (T, error)) (T, error) {
	ctx, cancel := withTimeout(parent, s.total)
	defer cancel()
	attempt = NamingProxy(attempt)
	if s.cheap && len(e.URLs) == 1 && e.Reconnect != nil {
		attempt = hedged(e, attempt)
	}
	began := time.Now()
	for round := 0; ; round++ {
		out, err := tryAll(ctx, e, s, attempt)
		failure, unavailable := errors.AsType[*UnavailableError](err)
		if !unavailable || isFinal(err) || !slices.ContainsFunc(failure.Errs, mayPass) {
			return out, err
		}
		if e.NoWait || round == len(backoff) || time.Since(began) >= CallTimeout {
			return out, err
		}
		select {
		case <-time.After(backoff[round]):
		case <-ctx.Done():
			if errors.Is(parent.Err(), context.Canceled) {
				return out, parent.Err()
			}
			return out, err
		}
	}
}

// An answer is the result of one attempt.
type answer[T any] struct {
	index int // of the endpoint, or of the hedge
	out   T
	err   error
	stale bool // it is from a node that is cut off from its cluster
}

func (a *answer[T]) isDefinitive() bool { return a.err == nil || definitive(a.err) }

// tryAll tries each endpoint once, beginning with the preferred one. It starts the next attempt when
// one fails or takes longer than s.hedge.
func tryAll[T any](ctx context.Context, e *Endpoints, s schedule, attempt func(context.Context, string) (T, error)) (T, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	answers := make(chan answer[T], len(e.URLs))
	first, started := int(e.preferred.Load()), 0
	startNext := func() {
		if started == len(e.URLs) {
			return
		}
		index := (first + started) % len(e.URLs)
		started++
		running.Go(func() {
			ctx, cancel := withTimeout(ctx, s.attempt)
			defer cancel()
			answers <- ask(ctx, index, e.URLs[index], attempt)
		})
	}
	failure := &UnavailableError{URLs: e.URLs, Errs: slices.Repeat([]error{errNotTried}, len(e.URLs))}
	for failed := 0; failed < len(e.URLs) && !isFinal(failure); {
		startNext()
		select {
		case <-s.hedgeTimer():
		case a := <-answers:
			if a.isDefinitive() {
				if a.stale && !s.serial && e.shouldSearch() {
					for range e.URLs {
						startNext()
					}
					a = preferCurrent(e, a, answers, len(e.URLs)-failed-1)
				}
				e.preferred.Store(int32(a.index))
				trackAnswer(ctx, a.stale)
				return a.out, a.err
			}
			failure.Errs[a.index] = a.err
			failed++
		}
	}
	var none T
	return none, failure
}

// definitive reports whether every endpoint would answer a request with the same error.
func definitive(err error) bool {
	if _, invalid := errors.AsType[smithy.InvalidParamsError](err); invalid {
		return true
	}
	if response, ok := errors.AsType[*ResponseError](err); ok && response.UnknownPath() {
		return true
	}
	code, status := Code(err), Status(err)
	// A response without an error code comes from something else, such as a proxy.
	if code == "" || status == 0 || ClocksDiffer(err) {
		return false
	}
	if _, throttled := retry.DefaultThrottleErrorCodes[code]; throttled {
		return code == "LimitExceededException"
	}
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

// ClocksDiffer reports whether a signature was refused for its date. That may be one node's fault, or pass
// once NTP has set this machine's clock.
func ClocksDiffer(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && (strings.HasPrefix(api.ErrorMessage(), "Signature expired") || strings.HasPrefix(api.ErrorMessage(), "Signature not yet current"))
}
