package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// Usage calls each with every page of a month's usage, in order. There may be many pages.
func (c *Client) Usage(ctx context.Context, month string, each func(*admin.GetUsageResponse) error) error {
	return c.usage(ctx, call{path: "/v1/usage", local: true}, month, each)
}

// AccountUsage is like Usage, for the caller's account.
func (c *Client) AccountUsage(ctx context.Context, month string, each func(*admin.GetUsageResponse) error) error {
	return c.usage(ctx, call{path: "/v1/account/usage"}, month, each)
}

func (c *Client) usage(ctx context.Context, request call, month string, each func(*admin.GetUsageResponse) error) error {
	request.method, request.query = http.MethodGet, url.Values{"month": {month}}
	for {
		page := new(admin.GetUsageResponse)
		if err := c.do(ctx, request, page); err != nil {
			return err
		}
		next := page.NextMarker
		page.NextMarker = ""
		if err := each(page); err != nil || next == "" {
			return err
		}
		request.query.Set("marker", next)
	}
}
