package adminclient

import (
	"context"
	"net/http"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// StartStaleReads lets the node serve reads without a quorum during the next d.
func (c *Client) StartStaleReads(ctx context.Context, d time.Duration) (*admin.StaleReads, error) {
	in, out := &admin.StartStaleReadsRequest{Seconds: new(int(d.Seconds()))}, new(admin.StaleReads)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/stale-reads", body: in, local: true, changes: true}, out)
}

// StopStaleReads ends the node's stale reads.
func (c *Client) StopStaleReads(ctx context.Context) (*admin.StaleReads, error) {
	out := new(admin.StaleReads)
	return out, c.do(ctx, call{method: http.MethodDelete, path: "/v1/stale-reads", local: true, changes: true}, out)
}

// Unfence makes the node ignore the take-over that has fenced it.
func (c *Client) Unfence(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/fence", local: true, changes: true}, nil)
}
