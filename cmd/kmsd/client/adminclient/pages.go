package adminclient

import (
	"context"
	"net/http"
	"net/url"
)

// eachPage gets all pages of a list. add takes one page and returns its NextMarker.
func eachPage[Page any](ctx context.Context, c *Client, path string, add func(*Page) string) error {
	return eachSelectedPage(ctx, c, path, url.Values{}, add)
}

// eachSelectedPage is like eachPage, for a list with parameters. It changes query.
func eachSelectedPage[Page any](ctx context.Context, c *Client, path string, query url.Values, add func(*Page) string) error {
	for {
		page := new(Page)
		if err := c.do(ctx, call{method: http.MethodGet, path: path, query: query}, page); err != nil {
			return err
		}
		marker := add(page)
		if marker == "" {
			return nil
		}
		query.Set("marker", marker)
	}
}
