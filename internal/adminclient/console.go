package adminclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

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
	link := c.base.String() + "/console/#signin=" + url.QueryEscape(string(out.Token))
	if region != "" {
		link += "&region=" + url.QueryEscape(region)
	}
	return link, nil
}

// FindEndpoint returns the endpoint and the Region that AWS's tools would use for all services.
// Either may be empty. load is config.LoadDefaultConfig or a substitute.
func FindEndpoint(ctx context.Context, load func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error)) (endpoint, region string, err error) {
	settings, err := load(ctx, config.WithEC2IMDSClientEnableState(imds.ClientDisabled))
	if err != nil {
		return "", "", fmt.Errorf("loading the AWS configuration: %w", err)
	}
	return aws.ToString(settings.BaseEndpoint), settings.Region, nil
}
