package logincmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// overriding are the variables that take precedence over a profile.
var overriding = []string{
	"KMSD_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_KMS", "AWS_ENDPOINT_URL_SECRETS_MANAGER", "AWS_ENDPOINT_URL_SSM",
	"AWS_ENDPOINT_URL_IAM", "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_CLOUDTRAIL", "AWS_CA_BUNDLE", "AWS_REGION", "AWS_DEFAULT_REGION",
	"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_WEB_IDENTITY_TOKEN_FILE", kmsclient.GitHubAudienceVariable,
	"AWS_DEFAULT_PROFILE", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "AWS_ACCESS_KEY", "AWS_SECRET_KEY",
}

// oldClientsNotice is the exception to the report's promise about AWS's tools.
const oldClientsNotice = "The AWS CLI before 2.13 and boto3 before 1.28 call Amazon even so: pass them --endpoint-url or endpoint_url."

// report says what uses the profile, and prints the shell commands that make everything else use it.
func (c *Login) report(ctx context.Context, std *cli.Streams, principal string) error {
	if c.JSON {
		c.warnIfHidden(ctx, std)
		return std.JSON(map[string]string{"profile": c.Profile, "endpoint": c.urls[0], "region": c.Region, "principal": principal})
	}
	if c.Rotate {
		fmt.Fprintf(std.Err, "Replaced the access key of %s in the profile %s. Other copies of the old one no longer work.\n", safetext.Line(principal), c.Profile)
		return nil
	}
	fmt.Fprintf(std.Err, "Saved the profile %s for %s.\n", c.Profile, safetext.Line(principal))
	isHidden := c.warnIfHidden(ctx, std)
	set := slices.DeleteFunc(slices.Clone(overriding), func(name string) bool { return std.Getenv(name) == "" })
	needsFlag := c.flagNotice(ctx, std)
	if needsFlag != "" {
		fmt.Fprintln(std.Err, needsFlag)
	}
	if needsFlag == "" && len(set) == 0 && !isHidden {
		fmt.Fprintln(std.Err, "kmsd is ready to use. AWS's own tools call Amazon unless you also run:")
	} else {
		fmt.Fprintln(std.Err, "To select it for all commands, and to keep AWS's tools and SDKs from calling Amazon, run:")
	}
	if len(set) > 0 {
		fmt.Fprintln(std.Out, safetext.UnsetVariables(set...))
	}
	err := c.printVariables(std)
	fmt.Fprintln(std.Err, oldClientsNotice)
	return err
}

// printVariables prints the commands that select the profile. Only a script gets NODE_EXTRA_CA_CERTS, which few
// people need, and only if it is not set: it takes one file, which may have a company's CA.
func (c *Login) printVariables(std *cli.Streams) error {
	profile := []string{"AWS_PROFILE", c.Profile}
	forSDKs := c.sdkVariables()
	if std.OnTerminal() {
		return std.Printf("%s\n", safetext.SetVariables(slices.Concat(profile, forSDKs)...))
	}
	setsNodeCAs := c.caFile != "" && std.Getenv("NODE_EXTRA_CA_CERTS") == ""
	if setsNodeCAs {
		forSDKs = append(forSDKs, "NODE_EXTRA_CA_CERTS", c.caFile)
	}
	err := std.Printf("%s\n%s\n", safetext.SetVariables(profile...), safetext.SetVariables(forSDKs...))
	if setsNodeCAs {
		fmt.Fprintln(std.Err, "Leave out NODE_EXTRA_CA_CERTS unless a Node.js program calls kmsd: it then trusts the CA for every site.")
	}
	return err
}

// warnIfHidden reports whether this shell's variables keep kmsd from using the new login, and names them.
func (c *Login) warnIfHidden(ctx context.Context, std *cli.Streams) bool {
	advice := target.HiddenLogin(ctx, std)
	if advice == "" || c.Profile != kmsclient.LoginProfile {
		return false
	}
	if std.OnTerminal() && !c.JSON { // the report ends with the remedy
		advice, _, _ = strings.Cut(advice, "\n")
	}
	std.PrintError(fmt.Errorf("warning: commands in this shell will not use the profile yet\n%s", advice))
	return true
}

// sdkVariables returns names and values for the SDKs that take a profile's credential, but not its endpoint or its CA.
func (c *Login) sdkVariables() []string {
	variables := []string{"AWS_SDK_LOAD_CONFIG", "1", "AWS_ENDPOINT_URL", c.urls[0]}
	if c.caFile != "" {
		variables = append(variables, "AWS_CA_BUNDLE", c.caFile)
	}
	return variables
}

// flagNotice says that commands need --profile. It returns "" if they select the profile automatically.
func (c *Login) flagNotice(ctx context.Context, std *cli.Streams) string {
	switch {
	case c.Profile == "default":
	case c.Profile != kmsclient.LoginProfile:
		return "Commands use it with --profile " + c.Profile + "."
	case kmsclient.FindProfileFiles(std.Getenv).DefaultSelectsTarget(ctx):
		return "Commands use it only with --profile " + c.Profile + ", because your default profile names an endpoint or a credential."
	}
	return ""
}
