package target

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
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
	return k.resolveAndWarn(ctx, std, false)
}

// ConnectAsUser returns the KMS client of a command that a person runs, and falls back to their login. It sends
// no request.
func (k *KmsdOrAWS) ConnectAsUser(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	return k.resolveAndWarn(ctx, std, true)
}

// ConnectToEncrypt is ConnectAsUser, but refuses where that warns. During a migration, kmsd and AWS have the same
// aliases, so the data would get the key that is about to be retired.
func (k *KmsdOrAWS) ConnectToEncrypt(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	client, err := k.resolve(ctx, std, true)
	if err != nil {
		return nil, err
	}
	if doubt := doubtAboutAWS(client); doubt != "" {
		return nil, cli.Usagef("this would call AWS KMS%s", doubt)
	}
	return client, nil
}

func (k *KmsdOrAWS) resolveAndWarn(ctx context.Context, std *cli.Streams, useLogin bool) (*kmsclient.Client, error) {
	client, err := k.resolve(ctx, std, useLogin)
	if err != nil {
		return nil, err
	}
	if doubt := doubtAboutAWS(client); doubt != "" {
		fmt.Fprintf(std.Err, "kmsd: warning: this calls AWS KMS%s\n", doubt)
	}
	return client, nil
}

func (k *KmsdOrAWS) resolve(ctx context.Context, std *cli.Streams, useLogin bool) (*kmsclient.Client, error) {
	options := k.Options(k.Region)
	options.NoAWS = false
	options.UseLogin = useLogin
	return Resolve(ctx, std, options)
}

// doubtAboutAWS continues a sentence that ends in "AWS KMS", if the client calls that and the user may mean kmsd.
// Otherwise it returns "".
func doubtAboutAWS(client *kmsclient.Client) string {
	switch target := client.Target(); {
	case len(target.Endpoints) > 0:
		return ""
	case len(target.Services) > 0:
		return ", because only other services have an endpoint: pass --profile kmsd for your login, " +
			"or set AWS_ENDPOINT_URL_KMS to kmsd's URL, or for AWS to https://kms." + cmp.Or(client.Region(), "REGION") + ".amazonaws.com"
	case target.Login == kmsclient.LoginShadowed:
		return " with your default profile: pass --profile kmsd for your login, or --profile default for AWS, or set AWS_PROFILE"
	case target.Login == kmsclient.LoginUnused:
		return ", because a command that serves the machine ignores your login: for your login, pass --profile kmsd"
	}
	return ""
}
