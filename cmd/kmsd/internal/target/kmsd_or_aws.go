package target

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// KmsdOrAWS connects a command to the KMS API of kmsd or, if no endpoint is configured, of AWS.
type KmsdOrAWS struct {
	ClientServer `set:"endpointHelp=URL of a KMS node. Default: AWS_ENDPOINT_URL_KMS, AWS_ENDPOINT_URL or the profile's endpoint_url, otherwise AWS KMS."`
	Region       string `help:"The Region of keys that are not named by ARN. Default: AWS_REGION or the profile's region, otherwise us-east-1 except on AWS."`
}

// Reach implements Command.
func (*KmsdOrAWS) Reach() Reach { return Account }

// ConnectAsMachine returns the KMS client of a command that serves the machine, and must not depend on a person's
// login. It sends no request.
func (k *KmsdOrAWS) ConnectAsMachine(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	k.servesMachine = true
	return k.resolve(ctx, std, false)
}

// ConnectAsUser returns the KMS client of a command that a person runs, and falls back to their login. It sends
// no request.
func (k *KmsdOrAWS) ConnectAsUser(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	return k.resolve(ctx, std, true)
}

func (k *KmsdOrAWS) resolve(ctx context.Context, std *cli.Streams, useLogin bool) (*kmsclient.Client, error) {
	options := k.Options(k.Region)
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
