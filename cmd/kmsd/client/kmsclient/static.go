package kmsclient

import (
	"context"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/wire/admin"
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

// Write calls one of kmsd's own operations. If the cluster applies it only once, it is repeated if it takes too
// long, as generating a CA's key can on a busy machine.
func (s Static) Write[In, Out any](ctx context.Context, op admin.Op[In, Out], in *In) error {
	c, err := s.client(ctx)
	if err != nil {
		return err
	}
	_, err = c.callAdmin(ctx, op, in, true)
	return err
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
