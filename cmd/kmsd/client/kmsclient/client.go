// Package kmsclient is the commands' client of AWS's APIs. It works with kmsd, and its KMS methods also
// with AWS KMS and any compatible service. It finds endpoints, credentials, the Region and the CA as
// AWS's tools do, fails over between endpoints, and returns errors that name the next step. It imports
// nothing of the server.
//
// Trust: key ARNs, ciphertexts and encryption contexts may come from a file that an attacker wrote.
// They can select the Region and the key of a call, but never a host outside the configuration.
// Errors quote them, escaped.
package kmsclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Client is safe for concurrent use. Each call returns within half a minute, after at most a minute
// for the credentials. The error of a call that fails wraps an *Error.
type Client struct {
	api       *kms.Client
	sources   *sources
	target    Target
	endpoints *transport.Endpoints
	bulk      *transport.Bulk // nil except after ForBulk
}

// New loads the AWS configuration and returns a client. It sends no request.
func New(ctx context.Context, o Options) (*Client, error) {
	for _, endpoint := range o.Endpoints {
		if err := CheckEndpoint(endpoint); err != nil {
			return nil, err
		}
	}
	roles := new(roleSessions)
	s, err := loadSources(ctx, o, roles.options(o.MFACode))
	if err != nil {
		return nil, err
	}
	c := &Client{sources: s, target: s.target(ctx)}
	if c.target.Region == "" && len(c.target.Endpoints) > 0 && !slices.ContainsFunc(c.target.Endpoints, belongsToAWS) {
		c.target.Region = DefaultRegion
	}
	c.api = kms.NewFromConfig(s.cfg, func(o *kms.Options) {
		o.Retryer, o.RetryMaxAttempts = aws.NopRetryer{}, 0 // failover retries instead
		if sdk, ok := o.HTTPClient.(*awshttp.BuildableClient); ok {
			o.HTTPClient = withoutHTTP2(sdk)
		}
	})
	urls := c.target.Endpoints
	if len(urls) == 0 {
		urls = []string{aws.ToString(c.api.Options().BaseEndpoint)}
	}
	c.endpoints = c.newEndpoints(urls...)
	if o.NoAWS {
		o.Endpoints = c.target.Endpoints
	}
	roles.use(s.cfg, o.Endpoints, c.endpoints, c.api.Options().HTTPClient)
	s.stsAtEndpoints = roles.endpoints != nil
	if c.target.CredentialsFrom == GitHubAudienceVariable {
		s.cfg.Credentials = c.gitHubCredentials()
	}
	if o.StoredOnly {
		c.limitToStored()
	}
	return c, nil
}

// Target returns the client's settings and where they came from.
func (c *Client) Target() Target { return c.target }

// UsesProfileEndpoint reports whether the client calls the endpoint_url of its profile.
func (c *Client) UsesProfileEndpoint() bool {
	return slices.Contains(c.target.Endpoints, c.sources.profile.BaseEndpoint)
}

// HasEndpoints reports whether the AWS configuration has an endpoint for each of some services, such as "ssm".
func (c *Client) HasEndpoints(ctx context.Context, names ...string) bool {
	for _, s := range services {
		if url, _ := c.sources.endpoint(ctx, s.id); url == "" && slices.Contains(names, s.name) {
			return false
		}
	}
	return true
}

// SameAs reports whether the client has the endpoint, Region and caller of a profile's client. It neither
// calls that one nor fetches its credentials.
func (c *Client) SameAs(ctx context.Context, profile *Client) bool {
	a, b := c.target, profile.target
	sameEndpoint := slices.Contains(a.Endpoints, cmp.Or(b.Endpoints...)) || (a.IsAWS() && b.IsAWS())
	if !sameEndpoint || a.Region != b.Region {
		return false
	}
	credentials, err := c.Credentials(ctx)
	sameKey := err == nil && credentials.AccessKeyID == profile.sources.profile.Credentials.AccessKeyID
	return sameKey || a.CredentialsFrom == b.CredentialsFrom
}

// Region returns the configured Region, or "" if there is none.
func (c *Client) Region() string { return c.target.Region }

// InRegion returns a client with another Region.
func (c *Client) InRegion(region string) *Client {
	other := *c
	other.target.Region = region
	return &other
}

// newEndpoints lets reads be hedged against a lone URL, unless it is AWS's.
func (c *Client) newEndpoints(urls ...string) *transport.Endpoints {
	e := &transport.Endpoints{URLs: urls}
	isAWS := urls[0] == "" || belongsToAWS(urls[0])
	if pool, ok := c.api.Options().HTTPClient.(*http.Client); ok && !isAWS {
		e.Reconnect = pool.CloseIdleConnections
	}
	return e
}

func (c *Client) endpointsOf(service string) *transport.Endpoints {
	for _, e := range c.target.Services {
		if e.Service == service {
			return c.newEndpoints(e.URL)
		}
	}
	return c.endpoints
}

var (
	regionName = lazyre.New(`^[a-z0-9][a-z0-9-]{0,62}$`)
	// awsRegionName is stricter, because it becomes part of a host name: kms.s3.amazonaws.com is
	// somebody's bucket.
	awsRegionName = lazyre.New(`^[a-z]{2,4}(-[a-z]+){1,2}-\d{1,2}$`)
)

// regionOf returns the Region in which a key is called: that of its ARN, or else the configured one.
func (c *Client) regionOf(key string) (string, error) {
	region := c.Region()
	if name, err := arn.Parse(key); err == nil {
		region = name.Region
	}
	switch {
	case region == "" && c.sources.IsSource:
		return "", errors.New("the source's profile has no region: add one to it, or name the key by its ARN")
	case region == "":
		return "", errors.New("no Region is set: name the key by its ARN, pass --region, or set AWS_REGION")
	case !regionName.MatchString(region) || c.endpoints.URLs[0] == "" && !awsRegionName.MatchString(region):
		return "", fmt.Errorf("%.64q is not a Region's name", region)
	}
	return region, nil
}

// invoke sends a request with failover, and explains a failure.
func invoke[In, Out any](ctx context.Context, c *Client, r request, in *In,
	operation func(context.Context, *In, ...func(*kms.Options)) (*Out, error),
) (*Out, error) {
	credentials, err := c.prepare(ctx, &r)
	if err != nil {
		return nil, c.withOutcome(err, false)
	}
	out, err := transport.Failover(ctx, c.endpoints, func(ctx context.Context, endpoint string) (*Out, error) {
		return operation(ctx, in, func(o *kms.Options) {
			o.Region, o.HTTPClient = r.region, transport.Checked(o.HTTPClient)
			o.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return credentials, nil })
			if endpoint != "" {
				o.BaseEndpoint = &endpoint
				o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled // the SDK refuses it with an endpoint
			}
		})
	})
	if err != nil {
		r.endpoint = c.endpoints.Current()
		r.signIn = c.sources.signInCommand()
		return nil, c.withOutcome(r.explain(err), false)
	}
	return out, nil
}

// prepare sets a request's Region, and returns the credentials to sign it with.
func (c *Client) prepare(ctx context.Context, r *request) (aws.Credentials, error) {
	region, err := c.regionOf(r.key)
	if err != nil {
		return aws.Credentials{}, &Error{Cause: Misconfigured, message: err.Error()}
	}
	r.region, r.caBundle = region, c.sources.CABundle
	r.sourceProfile = c.sources.sourceProfile()
	r.endpointProfile = c.endpointProfile()
	credentials, err := c.Credentials(ctx)
	if err != nil {
		return aws.Credentials{}, c.explainCredentials(err)
	}
	return credentials, nil
}
