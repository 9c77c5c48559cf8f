package doctorcmd

import (
	"context"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// neutralFlags do not say whether the machine or a cluster is to be checked.
var neutralFlags = []string{"profile", "ca-bundle", "bundle", "gone", "strict", "json"}

// locate decides whether the machine or a cluster is checked.
func (c *Doctor) locate(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	if !c.HasEndpoint() {
		return c.followProfile(ctx, std, parsed)
	}
	if err := c.SettleData(ctx, std, parsed, c.Config.Data); err != nil {
		return err
	}
	if err := c.Validate(); err != nil { // the endpoint may have been dropped
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return nil
}

// followProfile sets the endpoint to that of the selected profile, on a machine that has no node.
func (c *Doctor) followProfile(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	hasFlags := slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool { return p.Flag != nil && !slices.Contains(neutralFlags, p.Flag.Name) })
	hasNode := c.ConfigFile != "" || c.Config.Seal != "" || std.Getenv("KMSD_DATA") != "" || target.HasNode(std, c.Config.Data)
	if hasFlags || hasNode {
		return nil
	}
	return c.FollowProfile(ctx, std)
}
