package kmsclient

import (
	"context"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// Static calls a node with settings that no variable or profile affects. All fields are required.
type Static struct {
	Endpoint, Region, UserAgent string
	Credentials                 aws.Credentials
	Transport                   http.RoundTripper
}

// Call is Client.Call.
func (s Static) Call(ctx context.Context, action string, in Input, out any) error {
	c, err := s.client(ctx)
	if err != nil {
		return err
	}
	return c.Call(ctx, action, in, out)
}

// Post sends a write to one of kmsd's own routes, which must deduplicate it. It is repeated if it takes too
// long, as generating a CA's key can on a busy machine.
func (s Static) Post(ctx context.Context, path string, in Input) error {
	c, err := s.client(ctx)
	if err != nil {
		return err
	}
	return c.callRoute(ctx, transport.DeduplicatedWrite, path, in, nil)
}

func (s Static) client(ctx context.Context) (*Client, error) {
	cfg := aws.Config{
		Region: s.Region, Credentials: credentials.StaticCredentialsProvider{Value: s.Credentials},
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			r.Header.Set("User-Agent", s.UserAgent) // it is not signed
			return s.Transport.RoundTrip(r)
		}),
	}
	load := func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil }
	return New(ctx, Options{Endpoints: []string{s.Endpoint}, LoadConfig: load})
}
