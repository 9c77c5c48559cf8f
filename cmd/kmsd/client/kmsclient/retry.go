package kmsclient

import (
	"context"
	"fmt"
	"time"
)

// retryInterval is the pause between attempts, each of which already tries all endpoints.
const retryInterval = 2 * time.Second

// Retry calls attempt until it succeeds or fails for a reason other than unavailable KMS. It starts no
// attempt later than wait after the first. It calls waiting with the error before the first retry.
func Retry[T any](ctx context.Context, wait time.Duration, attempt func(context.Context) (T, error), waiting func(error)) (T, error) {
	deadline := time.Now().Add(wait)
	for first := true; ; first = false {
		out, err := attempt(ctx)
		if wait <= 0 || CauseOf(err) != Unavailable {
			return out, err
		}
		left := time.Until(deadline)
		if left <= 0 {
			return out, fmt.Errorf("giving up after %s: %w", wait, err)
		}
		if first {
			waiting(err)
		}
		select {
		case <-time.After(min(retryInterval, left)):
		case <-ctx.Done():
			return out, ctx.Err()
		}
	}
}
