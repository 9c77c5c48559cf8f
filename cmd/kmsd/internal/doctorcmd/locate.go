package doctorcmd

import (
	"context"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// neutralFlags do not say whether the machine or a cluster is to be checked.
var neutralFlags = []string{"profile", "ca-bundle", "bundle", "gone", "strict", "json"}

// followProfile sets the endpoint to that of the selected profile, on a machine that has no node.
func (c *Doctor) followProfile(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	if c.HasEndpoint() {
		return nil
	}
	hasFlags := slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool { return p.Flag != nil && !slices.Contains(neutralFlags, p.Flag.Name) })
	hasNode := c.ConfigFile != "" || c.Config.Seal != "" || std.Getenv("KMSD_DATA") != "" || target.HasNode(std, c.Config.Data)
	if hasFlags || hasNode {
		return nil
	}
	client, err := target.Resolve(ctx, std, c.Options(""))
	if err != nil && c.Profile != "" {
		return err
	} else if err != nil {
		return nil // the machine's checks need no AWS configuration
	}
	target := client.Target()
	switch {
	case client.UsesProfileEndpoint():
		c.Endpoint = target.Endpoints
		return safetext.Fprintf(std.Err, "kmsd: checking the cluster of profile %s; for this machine, run: kmsd doctor --endpoint=\n", target.Profile)
	case target.Login == kmsclient.LoginUnused:
		return safetext.Fprintf(std.Err, "kmsd: checking this machine; for the cluster that you logged in to, run: kmsd doctor --profile %s\n", kmsclient.LoginProfile)
	}
	return nil
}
