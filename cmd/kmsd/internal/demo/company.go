package demo

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// company has the commands of docs/use/team.md. The credentials that they print are discarded.
var company = []string{
	"team create pay --own staging/pay/ --own prod/pay/",
	"team create web --own staging/web/ --own prod/web/",
	"user create bob --team pay --invite",
	"user create dan --team web --invite",
	"key create staging/pay/orders",
	"key create prod/pay/orders",
	"key create prod/web/sessions",
	"secret put prod/pay/checkout/db --key prod/pay/orders --field PASSWORD --generate",
	"app create checkout --read-secrets prod/pay/checkout/ --team pay",
	"app rotate checkout",
	"app create storefront --no-rights",
	"key share prod/pay/orders --app checkout",
	"key share prod/pay/orders --app storefront --only encrypt",
	"key share prod/web/sessions --app storefront",
}

// addCompany adds teams, people, applications and shares, unless the cluster has had the samples before.
func (f *filler) addCompany(ctx context.Context) error {
	if f.found {
		return nil
	}
	for _, line := range company {
		var messages strings.Builder
		if f.run(ctx, append(strings.Fields(line), "--endpoint", f.root.Endpoint), f.process(&messages)) != cli.ExitOK {
			return fmt.Errorf("kmsd %s: %s", line, strings.TrimSpace(messages.String()))
		}
	}
	return nil
}

// process has the root credential, and none of the user's variables or profiles.
func (f *filler) process(stderr io.Writer) cli.Process {
	root := f.root
	variables := map[string]string{
		"AWS_ACCESS_KEY_ID": root.Credentials.AccessKeyID, "AWS_SECRET_ACCESS_KEY": root.Credentials.SecretAccessKey,
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	}
	settings := aws.Config{
		Region: root.Region, Credentials: credentials.StaticCredentialsProvider{Value: root.Credentials},
		HTTPClient: &http.Client{Transport: root.Transport},
	}
	return cli.Process{
		Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: stderr,
		Getenv:        func(name string) string { return variables[name] },
		LookupEnv:     func(string) (string, bool) { return "", false },
		LoadAWSConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return settings, nil },
	}
}
