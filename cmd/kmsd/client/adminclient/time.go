package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// ResumeDue resumes suspended tasks at whatever time the clocks show.
func (c *Client) ResumeDue(ctx context.Context) error {
	return c.ResumePreviewed(ctx, &admin.ResumeDueRequest{})
}

// ResumePreviewed is like ResumeDue, but fails if the clocks have changed since the preview.
func (c *Client) ResumePreviewed(ctx context.Context, in *admin.ResumeDueRequest) error {
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/resume", body: in, local: true, changes: true}, nil)
}

// PreviewTimeRepair returns what RepairTime would change.
func (c *Client) PreviewTimeRepair(ctx context.Context) (*admin.TimeRepair, error) {
	out := new(admin.TimeRepair)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/time/repair", local: true}, out)
}

// RepairTime sets the cluster's time back to that of the clocks.
func (c *Client) RepairTime(ctx context.Context, in *admin.RepairTimeRequest) (*admin.TimeRepair, error) {
	out := new(admin.TimeRepair)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/time/repair", body: in, local: true, changes: true}, out)
}
