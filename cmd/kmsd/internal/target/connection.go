package target

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// Connection is embedded by the commands that call KMS.
type Connection struct {
	ClientServer `set:"endpointHelp=URL of a KMS node. Default: AWS_ENDPOINT_URL_KMS, AWS_ENDPOINT_URL or the profile's endpoint_url, otherwise AWS KMS."`
	Region       string `help:"The Region of keys that are not named by ARN. Default: AWS_REGION or the profile's region, otherwise us-east-1 except on AWS."`
}

// Reach implements Command.
func (*Connection) Reach() Reach { return Account }

// ConnectAsMachine returns the KMS client of a command that serves the machine, and must not depend on a person's
// login. It sends no request.
func (c *Connection) ConnectAsMachine(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	return c.resolve(ctx, std, false)
}

// ConnectAsUser is ConnectAsMachine for daily commands, which fall back to the login.
func (c *Connection) ConnectAsUser(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	return c.resolve(ctx, std, true)
}

func (c *Connection) resolve(ctx context.Context, std *cli.Streams, useLogin bool) (*kmsclient.Client, error) {
	options := c.Options(c.Region)
	options.NoAWS = false
	options.UseLogin = useLogin
	client, err := Resolve(ctx, std, options)
	if err == nil && len(client.Target().Endpoints) == 0 && len(client.Target().Services) > 0 {
		fmt.Fprintln(std.Err, "kmsd: warning: only other services have an endpoint, so this calls AWS KMS: for kmsd, set AWS_ENDPOINT_URL_KMS")
	}
	if err == nil && len(client.Target().Endpoints) == 0 && client.Target().Login == kmsclient.LoginShadowed {
		fmt.Fprintln(std.Err, "kmsd: warning: this calls AWS KMS with your default profile: pass --profile kmsd for your login, or --profile default for AWS")
	}
	if err == nil && len(client.Target().Endpoints) == 0 && client.Target().Login == kmsclient.LoginUnused {
		fmt.Fprintln(std.Err, "kmsd: warning: this command serves the machine, so it ignores your login and calls AWS KMS: for your login, pass --profile kmsd")
	}
	return client, err
}
