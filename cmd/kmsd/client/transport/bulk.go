package transport

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// bulkPause is how long a Bulk is bypassed after a failure, so that its attempts do not add to an overload.
const bulkPause = 10 * time.Second

// A Bulk saves CPU time for a client that makes millions of quick reads. It makes each read's first attempt in
// the caller's goroutine, without those of failover. If that attempt gets no
// prompt, current and definitive answer, the read is sent in the ordinary way.
type Bulk struct {
	client aws.HTTPClient
	signer *v4.Signer                // it caches the signing key
	failed atomic.Pointer[time.Time] // when an attempt last failed
}

// NewBulk returns a Bulk that sends its requests through t.
func NewBulk(t http.RoundTripper) *Bulk {
	return &Bulk{client: Checked(smithyhttp.ClientDoFunc(t.RoundTrip)), signer: v4.NewSigner()}
}

// accepts reports whether a request's first attempt should go through b, which may be nil.
func (b *Bulk) accepts(r *Request) bool {
	if b == nil || r.schedule() != quickRead {
		return false
	}
	failed := b.failed.Load()
	return failed == nil || time.Since(*failed) >= bulkPause
}

// try makes one attempt, and reports whether its answer ends the call.
func (b *Bulk) try(ctx context.Context, r *Request, endpoint string) (answer[[]byte], bool) {
	ctx, cancel := context.WithTimeout(ctx, hedgeDelay)
	defer cancel()
	a := ask(ctx, 0, endpoint, func(ctx context.Context, endpoint string) ([]byte, error) {
		return r.send(ctx, b.client, b.signer, endpoint)
	})
	if a.isDefinitive() && !a.stale {
		return a, true
	}
	clear(a.out)
	b.failed.Store(new(time.Now()))
	return a, false
}
