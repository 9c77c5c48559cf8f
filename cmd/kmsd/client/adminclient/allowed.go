package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// Allowed lists every principal that may perform the requested action. It reads all pages after
// in.Marker.
func (c *Client) Allowed(ctx context.Context, in *admin.ExplainAllowedRequest) (*admin.ExplainAllowedResponse, error) {
	return c.allowed(ctx, "/v1/explain/allowed", in)
}

func (c *Client) allowed(ctx context.Context, path string, in *admin.ExplainAllowedRequest) (*admin.ExplainAllowedResponse, error) {
	all, ask := &admin.ExplainAllowedResponse{Allowed: []admin.AllowedPrincipal{}}, *in
	for {
		var page admin.ExplainAllowedResponse
		if err := c.do(ctx, call{method: http.MethodPost, path: path, body: &ask}, &page); err != nil {
			return nil, err
		}
		all.Action, all.Resource, all.Allowed = page.Action, page.Resource, append(all.Allowed, page.Allowed...)
		if page.NextMarker == "" {
			return all, nil
		}
		ask.Marker = &page.NextMarker
	}
}
