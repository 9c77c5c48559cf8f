package admincmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
)

// Console is "kmsd console". It never uses the admin socket, whose caller is no principal that a
// browser could sign calls as.
type Console struct {
	target.Server `set:"endpointHelp=URL of a node or load balancer, as the browser reaches it. Default: AWS_ENDPOINT_URL or the profile's endpoint_url. Credentials of any account work."`
	Region        string `help:"The Region that the console starts in. Default: AWS_REGION or the profile's region."`
	cli.Format
}

// Validate checks the Region.
func (c *Console) Validate() error {
	if c.Region != "" && !kms.ValidRegion(c.Region) {
		return errors.New("--region is not a valid Region name")
	}
	return nil
}

// Run prints a sign-in link.
func (c *Console) Run(ctx context.Context, std *cli.Streams) error {
	o := operator{Server: c.Server, useLogin: true}
	target, err := o.requireEndpoint(std)
	if err != nil {
		return err
	}
	if target.RegionFrom != kmsclient.FromDefault {
		c.Region = cmp.Or(c.Region, target.Region)
	}
	client, err := o.client(std)
	if err != nil {
		return err
	}
	link, err := client.ConsoleLink(ctx, c.Region)
	if err != nil {
		return linkFailure(&o, err)
	}
	return c.PrintValue(std, "url", link)
}

// linkFailure returns the command's error for a link that was not created.
func linkFailure(o *operator, err error) error {
	refusal, answered := errors.AsType[*adminclient.Error](err)
	switch {
	case errors.Is(err, adminclient.ErrNoCredentials):
		return usageError("this command needs your credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	case answered && refusal.Code == kms.CodeUnknownOperation:
		err = errors.New("this node has no console: it runs with --console-enabled=false, or an older release")
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return o.outcome(err)
}

func usageError(text string) error { return &cli.ExitError{Code: cli.ExitUsage, Err: errors.New(text)} }
