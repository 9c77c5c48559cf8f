package kmsclient

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

const (
	// attemptTimeout limits one request to one endpoint.
	attemptTimeout = 10 * time.Second
	// hedgeDelay is how long an endpoint may take before the next one is tried as well. It is well
	// below the three seconds that the Kubernetes API server waits for its plugin.
	hedgeDelay = 750 * time.Millisecond
	// callTimeout limits a call with all its attempts.
	callTimeout = 30 * time.Second
)

// backoff lists the pauses between rounds over all endpoints. Together they outlast the election of
// a new leader.
var backoff = []time.Duration{200 * time.Millisecond, 800 * time.Millisecond, 2 * time.Second}

// endpoints are the URLs of one service. An empty URL stands for AWS's endpoint in the call's Region.
type endpoints struct {
	urls      []string
	preferred atomic.Int32              // index of the last endpoint that answered
	searched  atomic.Pointer[time.Time] // when no endpoint but a stale one last answered
}

// unavailableError has the last error of each endpoint, none of which gave a definitive answer.
type unavailableError struct {
	urls []string
	errs []error
}

func (e *unavailableError) Unwrap() []error { return e.errs }

func (e *unavailableError) Error() string {
	var reasons []string
	for i, err := range e.errs {
		reasons = append(reasons, strings.TrimPrefix(e.urls[i]+": "+reason(err), ": "))
	}
	return strings.Join(reasons, "; ")
}

// onlyTheKey reports whether an endpoint is working, but could not reach the key in its HSM.
func (e *unavailableError) onlyTheKey() bool {
	return slices.ContainsFunc(e.errs, func(err error) bool {
		api, ok := errors.AsType[smithy.APIError](err)
		return ok && api.ErrorCode() == "KeyUnavailableException"
	})
}

// mayNeedTLS reports whether an http:// endpoint reacted as a TLS port does: with a status 400 that
// is not from KMS, or by closing the connection.
func (e *unavailableError) mayNeedTLS() bool {
	for i, err := range e.errs {
		response, answered := errors.AsType[*smithyhttp.ResponseError](err)
		api, isAPI := errors.AsType[smithy.APIError](err)
		rejected := answered && response.HTTPStatusCode() == http.StatusBadRequest && (!isAPI || api.ErrorCode() == "UnknownError")
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		if strings.HasPrefix(e.urls[i], "http://") && (rejected || closed) {
			return true
		}
	}
	return false
}

// failover returns the first definitive answer of any endpoint. attempt must be safe to repeat. No
// attempt is running when it returns, so the caller may then wipe the request.
func failover[T any](ctx context.Context, e *endpoints, attempt func(ctx context.Context, url string) (T, error)) (T, error) {
	return failoverAfter(ctx, e, hedgeDelay, attempt)
}

// failoverAfter is failover with another hedge delay.
func failoverAfter[T any](parent context.Context, e *endpoints, hedge time.Duration, attempt func(context.Context, string) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(parent, callTimeout)
	defer cancel()
	for round := 0; ; round++ {
		out, err := tryAll(ctx, e, hedge, attempt)
		if _, unavailable := errors.AsType[*unavailableError](err); !unavailable || round == len(backoff) {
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
	index int // of the endpoint
	out   T
	err   error
	stale bool // it is from a node that is cut off from its cluster
}

func (a *answer[T]) isDefinitive() bool { return a.err == nil || definitive(a.err) }

// tryAll tries each endpoint once, beginning with the preferred one. It starts the next attempt when
// one fails or takes longer than hedge.
func tryAll[T any](ctx context.Context, e *endpoints, hedge time.Duration, attempt func(context.Context, string) (T, error)) (T, error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	answers := make(chan answer[T], len(e.urls))
	first, started := int(e.preferred.Load()), 0
	startNext := func() {
		if started == len(e.urls) {
			return
		}
		index := (first + started) % len(e.urls)
		started++
		running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
			defer cancel()
			var stale atomic.Bool
			out, err := attempt(context.WithValue(ctx, staleKey{}, &stale), e.urls[index])
			answers <- answer[T]{index, out, err, stale.Load()}
		})
	}
	failure := &unavailableError{urls: e.urls, errs: make([]error, len(e.urls))}
	for failed := 0; failed < len(e.urls); {
		startNext()
		select {
		case <-time.After(hedge):
		case a := <-answers:
			if a.isDefinitive() {
				if a.stale && e.shouldSearch() {
					for range e.urls {
						startNext()
					}
					a = preferCurrent(e, a, answers, len(e.urls)-failed-1)
				}
				e.preferred.Store(int32(a.index))
				return a.out, a.err
			}
			failure.errs[a.index] = a.err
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
	api, isAPI := errors.AsType[smithy.APIError](err)
	response, answered := errors.AsType[*smithyhttp.ResponseError](err)
	if !isAPI || !answered || clocksDiffer(err) {
		return false
	}
	if _, throttled := retry.DefaultThrottleErrorCodes[api.ErrorCode()]; throttled {
		return api.ErrorCode() == "LimitExceededException"
	}
	// A response without an error code comes from something else, such as a proxy.
	status := response.HTTPStatusCode()
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests && api.ErrorCode() != "UnknownError"
}

// clocksDiffer reports whether a signature was refused for its date. That may be one node's fault, or pass
// once NTP has set this machine's clock.
func clocksDiffer(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && (strings.HasPrefix(api.ErrorMessage(), "Signature expired") || strings.HasPrefix(api.ErrorMessage(), "Signature not yet current"))
}
