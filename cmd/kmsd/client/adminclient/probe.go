package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// Probe makes every member run the checks of kmsd doctor.
func (c *Client) Probe(ctx context.Context) (*admin.ProbeClusterResponse, error) {
	out := new(admin.ProbeClusterResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/probe", local: true}, out)
}
