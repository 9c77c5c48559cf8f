// Package sleep waits for a duration or the end of a context. It takes no input from outside.
package sleep

import (
	"context"
	"time"
)

// For waits until d has passed or ctx is done, and reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
