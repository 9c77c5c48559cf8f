package valuecmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type secretDelete struct {
	Days int `default:"30" help:"The recovery window, from 7 to 30 days."`
	cli.Confirmation
	oneSecret
}

// Run shows the readers before it asks, or with --yes after the deletion, so as not to delay that.
func (c *secretDelete) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if err := c.CheckDays(c.Days); err != nil {
		return err
	}
	var out struct {
		stored
		Date kmsclient.Time `json:"deletionDate"`
		recentReaders
	}
	if !c.Yes {
		out.recentReaders = findReaders(ctx, client, c.Name, callers.Timeout)
		out.print(ctx, std, client)
	}
	if err := c.Ask(std, fmt.Sprintf("The secret %q becomes unreadable now, and is destroyed in %d days.", c.Name, c.Days)); err != nil {
		return err
	}
	err = client.Call(ctx, "secretsmanager:DeleteSecret", input{"SecretId": c.Name, "RecoveryWindowInDays": c.Days}, &out)
	if kmsclient.Code(err) == "InvalidRequestException" {
		if s, err := describeSecret(ctx, client, c.Name); err == nil && !s.Deleted.IsZero() {
			return c.Report(std, s.listedSecret, "%s is already deleted, and keeps its recovery window.", s.Name)
		}
	}
	if err != nil {
		return err
	}
	if c.Yes {
		out.recentReaders = findReaders(ctx, client, out.ARN, callers.TimeoutAfterChange)
	}
	if c.Yes && !c.JSON {
		out.print(ctx, std, client)
	}
	return c.Report(std, out, "%s will be destroyed at %s. Until then, kmsd secret undelete brings it back.", out.Name, out.Date.String())
}
