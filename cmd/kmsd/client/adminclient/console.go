package adminclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// ConsoleLink returns a URL that signs a browser in to the endpoint's web console as the caller,
// once. The console starts in region, unless that is empty. The URL is a secret.
func (c *Client) ConsoleLink(ctx context.Context, region string) (string, error) {
	var out admin.CreateConsoleLinkResponse
	// An unused link changes nothing that the caller must investigate, so no outcome is unknown.
	if err := c.do(ctx, call{method: http.MethodPost, path: "/v1/console/links"}, &out); err != nil {
		return "", err
	}
	link := c.Endpoint() + "/console/#signin=" + url.QueryEscape(string(out.Token))
	if region != "" {
		link += "&region=" + url.QueryEscape(region)
	}
	return link, nil
}
