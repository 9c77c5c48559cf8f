package clientcmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// Connection is embedded by the commands that call KMS.
type Connection struct {
	Endpoint []string `env:"KMSD_ENDPOINT" placeholder:"URL" help:"URL of a KMS node. Repeat the flag, or separate URLs with commas, to fail over between nodes. Default: AWS_ENDPOINT_URL_KMS, AWS_ENDPOINT_URL or the profile's endpoint_url, otherwise AWS KMS."`
	Profile  string   `placeholder:"NAME" help:"Profile in the shared AWS configuration. Default: AWS_PROFILE. Credentials are found as by the AWS CLI."`
	Region   string   `help:"The Region of keys that are not named by ARN. Default: AWS_REGION or the profile's region, otherwise us-east-1 except on AWS."`
	CABundle string   `name:"ca-bundle" env:"AWS_CA_BUNDLE" placeholder:"FILE" help:"PEM file with the CA certificates to trust. Default: the profile's ca_bundle, otherwise the system's CAs."`
}

// connect returns the KMS client. It sends no request.
func (c *Connection) connect(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	client, err := std.Resolve(ctx, kmsclient.Options{Endpoints: c.Endpoint, Profile: c.Profile, Region: c.Region, CABundle: c.CABundle})
	if err == nil && len(client.Target().Endpoints) == 0 && len(client.Target().Services) > 0 {
		fmt.Fprintln(std.Err, "kmsd: warning: only other services have an endpoint, so this calls AWS KMS: for kmsd, set AWS_ENDPOINT_URL_KMS")
	}
	return client, err
}
