//go:build netns

package integration_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
	"uuid"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// maxAttempts is that of boto3 by default.
const maxAttempts = 5

// attemptTimeouts are chosen at random. After the short one, the node is usually still trying.
var attemptTimeouts = []time.Duration{time.Second, setTimeout}

// A retryingWriter retries as an SDK behind a load balancer does: with the same invocation ID, and on another node.
type retryingWriter struct {
	*chaos
	at int // the node that it uses
	// hasAbandoned is set once it has given up an attempt whose outcome is unknown.
	hasAbandoned bool
}

// call returns the outcome of all attempts together.
func (w *retryingWriter) call(ctx context.Context, r *register, v value) (outcome, error) {
	result := retryable
	attempt := sdkAttempt{invocation: uuid.NewV4().String()}
	for attempt.number = 1; attempt.number <= maxAttempts; attempt.number++ {
		timeout := attemptTimeouts[rand.IntN(len(attemptTimeouts))]
		limited, cancel := context.WithTimeout(context.WithValue(ctx, sdkAttempt{}, attempt), timeout)
		err := r.set(limited, w.at, v)
		cancel()
		switch o := writeOutcome(err); o {
		case acknowledged, denied:
			return o, err
		case unknown:
			result = unknown
			w.hasAbandoned = true
		}
		w.at = (w.at + 1 + rand.IntN(len(w.hosts)-1)) % len(w.hosts)
		wait(ctx, time.After(writePause))
	}
	return result, nil
}

// An sdkAttempt is passed to the SDK in a context, under its zero value.
type sdkAttempt struct {
	invocation string
	number     int
}

// addAttemptHeaders makes a request the attempt that its context names.
func addAttemptHeaders(stack *middleware.Stack) error {
	set := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if attempt, ok := ctx.Value(sdkAttempt{}).(sdkAttempt); ok {
			header := in.Request.(*smithyhttp.Request).Header
			header.Set("Amz-Sdk-Invocation-Id", attempt.invocation)
			header.Set("Amz-Sdk-Request", fmt.Sprintf("attempt=%d; max=%d", attempt.number, maxAttempts))
		}
		return next.HandleFinalize(ctx, in)
	}
	return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("AttemptHeaders", set), "Signing", middleware.Before)
}
