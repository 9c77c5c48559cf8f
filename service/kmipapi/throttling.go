package kmipapi

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
	// maxRetryWait limits the pauses of one request, whose client has a timeout of its own.
	maxRetryWait = 4 * time.Second
)

// callPatiently repeats a call that was throttled, which had no effect. AWS's SDKs do that themselves, but
// KMIP has no result that asks for a retry: a database that gets a failure does not start.
func (b *batch) callPatiently(ctx context.Context, name string, payload item) ([]byte, error) {
	for limit := firstPause; ; limit = min(2*limit, lastPause) {
		body, err := b.call(ctx, name, payload)
		if err == nil || b.paused >= maxRetryWait {
			return body, err
		}
		if e, _ := awstypes.AsError(err); e.Code != awstypes.CodeThrottling {
			return nil, err
		}
		pause := min(limit/2+rand.N(limit/2), maxRetryWait-b.paused)
		b.paused += pause
		b.sleep(ctx, pause)
	}
}
