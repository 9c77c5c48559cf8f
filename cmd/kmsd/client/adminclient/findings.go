package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// AccessFindings returns one page of findings.
func (c *Client) AccessFindings(ctx context.Context, in *admin.ListAccessFindingsRequest) (*admin.ListAccessFindingsResponse, error) {
	query := url.Values{}
	if in.Account != nil {
		query.Set("account", *in.Account)
	}
	if in.Marker != nil {
		query.Set("marker", *in.Marker)
	}
	page := new(admin.ListAccessFindingsResponse)
	if err := c.do(ctx, call{method: http.MethodGet, path: "/v1/access-findings", query: query, local: true}, page); err != nil {
		return nil, err
	}
	return page, nil
}
