package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// SignOn returns the sign-on settings. It needs no credentials.
func (c *Client) SignOn(ctx context.Context) (*admin.GetSignOnResponse, error) {
	out := new(admin.GetSignOnResponse)
	return out, c.do(ctx, call{method: http.MethodGet, path: "/v1/sso", public: true}, out)
}

// CheckSignOn makes the cluster fetch an issuer's keys.
func (c *Client) CheckSignOn(ctx context.Context, in admin.CheckSignOnRequest) (*admin.CheckSignOnResponse, error) {
	out := new(admin.CheckSignOnResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/sso/check", body: in}, out)
}

// SetSignOn stores the sign-on settings.
func (c *Client) SetSignOn(ctx context.Context, in admin.SetSignOnRequest) error {
	return c.do(ctx, call{method: http.MethodPut, path: "/v1/sso", body: in, changes: true}, nil)
}

// DeleteSignOn removes the stored sign-on settings.
func (c *Client) DeleteSignOn(ctx context.Context) error {
	return c.do(ctx, call{method: http.MethodDelete, path: "/v1/sso", changes: true}, nil)
}
