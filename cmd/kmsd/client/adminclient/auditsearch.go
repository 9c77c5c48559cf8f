package adminclient

import (
	"context"
	"net/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// SearchAudit returns one page of audit records.
func (c *Client) SearchAudit(ctx context.Context, in *admin.SearchAuditRequest) (*admin.SearchAuditResponse, error) {
	page := new(admin.SearchAuditResponse)
	if err := c.do(ctx, call{method: http.MethodPost, path: "/v1/audit/search", body: in}, page); err != nil {
		return nil, err
	}
	return page, nil
}
