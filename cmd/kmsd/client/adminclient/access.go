package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// Denied reports whether the node says that the caller is denied an action that has no resource. It
// reports false if the node does not say.
func (c *Client) Denied(ctx context.Context, action string) bool {
	denied, _ := c.CheckDenied(ctx, action)
	return denied
}

// CheckDenied is Denied for a caller that cannot continue without the answer.
func (c *Client) CheckDenied(ctx context.Context, action string) (bool, error) {
	in, out := &admin.CheckAccessRequest{Checks: []admin.AccessCheck{{Action: action}}}, new(admin.CheckAccessResponse)
	err := c.do(ctx, call{method: http.MethodPost, path: "/v1/access/check", body: in}, out)
	return err == nil && len(out.Results) == 1 && out.Results[0].Decision == admin.DecisionDenied, err
}

// ExplainAccess is like Explain, within the caller's account.
func (c *Client) ExplainAccess(ctx context.Context, in *admin.ExplainRequest) (*admin.ExplainResponse, error) {
	out := new(admin.ExplainResponse)
	return out, c.do(ctx, call{method: http.MethodPost, path: "/v1/access/explain", body: in}, out)
}

// AccessAllowed is like Allowed, within the caller's account.
func (c *Client) AccessAllowed(ctx context.Context, in *admin.ExplainAllowedRequest) (*admin.ExplainAllowedResponse, error) {
	return c.allowed(ctx, "/v1/access/who", in)
}
