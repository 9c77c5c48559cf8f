package adminclient

import (
	"context"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// ConsoleLink returns a URL that signs a browser in to the endpoint's web console as the caller,
// once. The console starts in region, unless that is empty. The URL is a secret.
func (c *Client) ConsoleLink(ctx context.Context, region string) (string, error) {
	out, err := c.Do(ctx, admin.CreateConsoleLink, nil)
	if err != nil {
		return "", err
	}
	link := c.Endpoint() + "/console/#signin=" + url.QueryEscape(string(out.Token))
	if region != "" {
		link += "&region=" + url.QueryEscape(region)
	}
	return link, nil
}
