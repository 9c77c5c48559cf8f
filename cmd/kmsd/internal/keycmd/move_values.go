package keycmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// movePasses limits the passes over all values. Only a pass that moves nothing shows that no value
	// was written under the old key in the meantime.
	movePasses = 4
	// moveAttempts limits the calls, a second apart, for a page that is throttled.
	moveAttempts = 30
)

// keyMoveValuesCmd is "kmsd key move-values".
type keyMoveValuesCmd struct {
	target.Admin
	Key    string  `arg:"" placeholder:"KEY" help:"The key that the values are under: its name, alias, ID or ARN."`
	To     *string `placeholder:"KEY" help:"The key to move them to. The command names who would lose or may gain access to them, and asks first. A script needs --yes if anyone may. Default: the current material of the same key."`
	Region string  `env:"AWS_REGION,AWS_DEFAULT_REGION" default:"us-east-1" help:"The Region of the values, unless the key is an ARN. The profile's region replaces the default."`
	cli.Confirmation
}

func (*keyMoveValuesCmd) Reach() target.Reach { return target.Account | target.Changes }

// Run moves the values, and fails if any remain.
func (c *keyMoveValuesCmd) Run(ctx context.Context, std *cli.Streams) error {
	region := c.ResolveRegion(std, c.Region)
	if c.Key = kmsclient.KeyID(c.Key); c.To != nil {
		*c.To = kmsclient.KeyID(*c.To)
	}
	if arn, ok := awstypes.ParseARN(c.Key); ok {
		region = arn.Region
	}
	client, err := c.ClientIn(std, region)
	if err != nil {
		return err
	}
	if c.To != nil {
		if err := c.confirm(ctx, std, region); err != nil {
			return err
		}
	}
	total := new(admin.MoveValuesResponse)
	for range movePasses {
		before := total.Moved
		switch err := c.pass(ctx, client, total); {
		case err != nil && total.Moved > 0:
			return fmt.Errorf("stopped after moving %d; run the command again to continue: %w", total.Moved, err)
		case err != nil:
			return err
		case total.Moved == before:
			return c.report(std, total)
		}
	}
	return fmt.Errorf("moved %d, but values are still being written under %s: change their writers and run the command again", total.Moved, c.Key)
}

// A moveOp moves one page of a kind of values. It is safe to repeat.
type moveOp = admin.Op[admin.MoveValuesRequest, admin.MoveValuesResponse]

// pass goes through all values once. It adds to total.Moved and replaces total.Left.
func (c *keyMoveValuesCmd) pass(ctx context.Context, client *adminclient.Client, total *admin.MoveValuesResponse) error {
	total.Left = nil
	for _, kind := range []moveOp{admin.MoveSecrets, admin.MoveParameters, admin.MoveKMIPObjects} {
		for in := (admin.MoveValuesRequest{From: c.Key, To: c.To}); in.Marker == nil || *in.Marker != ""; {
			page, err := movePage(ctx, client, kind, &in)
			if err != nil {
				return err
			}
			total.Moved += page.Moved
			total.Left, in.Marker = append(total.Left, page.Left...), &page.NextMarker
		}
	}
	total.Left = slices.Compact(total.Left)
	return nil
}

func movePage(ctx context.Context, client *adminclient.Client, kind moveOp, in *admin.MoveValuesRequest) (*admin.MoveValuesResponse, error) {
	for attempt := 1; ; attempt++ {
		page, err := client.Do(ctx, kind, in)
		if e, ok := errors.AsType[*adminclient.Error](err); !ok || e.Code != awstypes.CodeThrottling || attempt == moveAttempts {
			return page, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

func (c *keyMoveValuesCmd) report(std *cli.Streams, total *admin.MoveValuesResponse) error {
	lines := []string{fmt.Sprintf("Moved: %d. Left: %d.", total.Moved, len(total.Left))}
	for _, left := range total.Left {
		lines = append(lines, left.ARN+": "+left.Reason)
	}
	if err := c.Done(std, total, lines...); err != nil || len(total.Left) == 0 {
		return err
	}
	return &cli.ExitError{Code: cli.ExitRefused, Err: errors.New("some values could not be moved: do not disable or delete " + c.Key)}
}
