package target

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// KmsdOnly connects a command to kmsd over the network, as any account's principal. It
// uses neither the admin socket nor AWS's endpoints.
type KmsdOnly struct {
	ClientServer `set:"endpointHelp=URL of a node. Default: AWS_ENDPOINT_URL or the profile's endpoint_url."`
	Region       string `help:"The Region of what is not named by ARN. Default: AWS_REGION, the profile's region, or us-east-1."`
}

// Reach implements Command.
func (*KmsdOnly) Reach() Reach { return Account }

// Connect returns the client. It sends no request.
func (k *KmsdOnly) Connect(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	std.Region = k.Region
	options := k.Options(k.Region)
	options.UseLogin = true
	client, err := Resolve(ctx, std, options)
	if err != nil {
		return nil, err
	}
	if err := client.Target().Check(); err != nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return client, nil
}

// Resolve completes a command's flags from its environment and the AWS configuration. All commands
// find their endpoints, credentials, Region and CA here.
func Resolve(ctx context.Context, std *cli.Streams, o kmsclient.Options) (*kmsclient.Client, error) {
	o.LoadConfig, o.Getenv, o.Dial = std.LoadAWSConfig, std.Getenv, std.Dial
	asksForMFA := std.AsksForMFA || o.IsSource
	if asksForMFA {
		o.MFACode = std.MFAPrompt(ctx)
	}
	client, err := kmsclient.New(ctx, o)
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitUsage, Err: configError{explainMFA(err, asksForMFA)}}
	}
	return client, nil
}

// targetVariables lists the variables that ResolveSource hides from the source, because they are meant for the target.
var targetVariables = strings.Fields(`AWS_ENDPOINT_URL AWS_ENDPOINT_URL_KMS AWS_ENDPOINT_URL_SECRETS_MANAGER AWS_ENDPOINT_URL_SSM
AWS_ENDPOINT_URL_STS AWS_ENDPOINT_URL_IAM AWS_ENDPOINT_URL_CLOUDTRAIL AWS_IGNORE_CONFIGURED_ENDPOINT_URLS AWS_CA_BUNDLE AWS_REGION
AWS_DEFAULT_REGION AWS_PROFILE AWS_DEFAULT_PROFILE AWS_ACCESS_KEY_ID AWS_ACCESS_KEY AWS_SECRET_ACCESS_KEY AWS_SECRET_KEY
AWS_SESSION_TOKEN AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE`)

// CheckSides checks that both sides of a move are named. The target must have an endpoint, or a migration from
// AWS could end at AWS.
func CheckSides(target *kmsclient.Client, sourceProfile string) error {
	if sourceProfile == "" {
		return cli.Usagef("--from-profile is empty")
	}
	if err := target.Target().Check(); err != nil {
		return cli.Usagef("the target: %w", err)
	}
	return nil
}

// ResolveSource returns the client of the service that a command copies from, which only a profile configures. It
// removes the target's variables from the process, where the SDK and a credential_process would prefer them.
func ResolveSource(ctx context.Context, std *cli.Streams, target *kmsclient.Client, profile, region string) (*kmsclient.Client, error) {
	if err := CheckSides(target, profile); err != nil {
		return nil, err
	}
	if _, err := target.Credentials(ctx); err != nil {
		return nil, fmt.Errorf("the target's credentials: %w", err)
	}
	if err := checkHidingCredential(ctx, std, target); err != nil {
		return nil, fmt.Errorf("the target: %w", err)
	}
	for _, name := range targetVariables {
		if err := std.Unsetenv(name); err != nil {
			return nil, err
		}
	}
	source, err := Resolve(ctx, std, kmsclient.Options{Profile: profile, Region: region, IsSource: true})
	if err != nil {
		return nil, fmt.Errorf("the source: %w", err)
	}
	if len(source.Target().Endpoints) > 0 {
		err = source.Target().Check()
	}
	return source, err
}
