package luks

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// retryInterval is the pause between attempts, each of which already tries all endpoints.
const retryInterval = 2 * time.Second

// Retry calls key until it succeeds or fails for a reason other than unavailable KMS. It starts no
// attempt later than wait after the first. It calls waiting with the error before the first retry.
func Retry(ctx context.Context, wait time.Duration, key func(context.Context) ([]byte, error), waiting func(error)) ([]byte, error) {
	deadline := time.Now().Add(wait)
	for first := true; ; first = false {
		out, err := key(ctx)
		if wait <= 0 || kmsclient.CauseOf(err) != kmsclient.Unavailable {
			return out, err
		}
		left := time.Until(deadline)
		if left <= 0 {
			return nil, fmt.Errorf("giving up after %s: %w", wait, err)
		}
		if first {
			waiting(err)
		}
		select {
		case <-time.After(min(retryInterval, left)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
