package logincmd

import (
	"cmp"
	"context"
	"errors"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Console is "kmsd console". It never uses the admin socket, whose caller is no principal that a
// browser could sign calls as.
type Console struct {
	target.AdminRemote `set:"endpointHelp=URL of a node or load balancer, as the browser reaches it. Default: AWS_ENDPOINT_URL or the profile's endpoint_url. Credentials of any account work."`
	Region             string `help:"The Region that the console starts in. Default: AWS_REGION or the profile's region."`
	cli.Format
}

// Validate checks the Region.
func (c *Console) Validate() error {
	if c.Region != "" && !awstypes.ValidRegion(c.Region) {
		return errors.New("--region is not a valid Region name")
	}
	return nil
}

// Run prints a sign-in link.
func (c *Console) Run(ctx context.Context, std *cli.Streams) error {
	if configured := c.Resolved().Target(); configured.RegionFrom != kmsclient.FromDefault {
		c.Region = cmp.Or(c.Region, configured.Region)
	}
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	link, err := client.ConsoleLink(ctx, c.Region)
	if err != nil {
		return linkFailure(err)
	}
	std.ProtectOutput()
	return c.PrintValue(std, "url", link)
}

// linkFailure returns the command's error for a link that was not created.
func linkFailure(err error) error {
	refusal, answered := errors.AsType[*adminclient.Error](err)
	if answered && refusal.Code == awstypes.CodeUnknownOperation {
		err = errors.New("this node has no console: it runs with --console-enabled=false")
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return err
}
