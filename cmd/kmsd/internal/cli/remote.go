package cli

import (
	"context"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// Remote is embedded by the commands that call kmsd over the network as any account's principal. They
// use neither the admin socket nor AWS's endpoints.
type Remote struct {
	Endpoint []string `env:"KMSD_ENDPOINT" placeholder:"URL" help:"URL of a node. Repeat the flag, or separate URLs with commas, to fail over. Default: AWS_ENDPOINT_URL or the profile's endpoint_url."`
	Profile  string   `placeholder:"NAME" help:"Profile in the shared AWS configuration. Default: AWS_PROFILE."`
	Region   string   `help:"The Region of what is not named by ARN. Default: AWS_REGION, the profile's region, or us-east-1."`
	CABundle string   `name:"ca-bundle" env:"AWS_CA_BUNDLE" placeholder:"FILE" help:"PEM file with the CA certificates to trust. Default: the profile's ca_bundle, otherwise the system's CAs."`
}

// Connect returns the client. It sends no request.
func (r *Remote) Connect(ctx context.Context, std *Streams) (*kmsclient.Client, error) {
	client, err := std.Resolve(ctx, kmsclient.Options{Endpoints: r.Endpoint, Profile: r.Profile, Region: r.Region, CABundle: r.CABundle, NoAWS: true})
	if err != nil {
		return nil, err
	}
	if err := client.Target().Check(); err != nil {
		return nil, &ExitError{ExitUsage, err}
	}
	return client, nil
}

// Resolve completes a command's flags from its environment and the AWS configuration. All commands
// find their endpoints, credentials, Region and CA here.
func (s *Streams) Resolve(ctx context.Context, o kmsclient.Options) (*kmsclient.Client, error) {
	o.LoadConfig, o.Getenv, o.Dial = s.LoadAWSConfig, s.Getenv, s.Dial
	client, err := kmsclient.New(ctx, o)
	if err != nil {
		return nil, &ExitError{ExitUsage, err}
	}
	return client, nil
}
