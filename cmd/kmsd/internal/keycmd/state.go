package keycmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/client/callers"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// stopCmd is embedded by the commands that stop a key's use.
type stopCmd struct {
	cli.Confirmation
	oneKey
}

// stop makes a change that stops the key, and shows what depends on the key. It shows that before it asks. With --yes,
// it makes the change first, so as not to delay it.
func (c *stopCmd) stop(ctx context.Context, std *cli.Streams, k *key, effect string, change func() error) (*details, error) {
	timeout := callers.Timeout
	if c.Yes {
		timeout = callers.TimeoutAfterChange
		if err := change(); err != nil {
			return nil, err
		}
	}
	d := k.details(ctx, timeout)
	if !c.Yes || !c.JSON {
		if err := std.ErrTable(d.rows(std.ErrOnTerminal())...); err != nil {
			return nil, err
		}
	}
	d.warnOfReplicas(std)
	if c.Yes {
		return d, nil
	}
	if err := c.Ask(std, "Key "+safetext.Line(c.Key)+":\n"+effect); err != nil {
		return nil, err
	}
	return d, change()
}

type disableCmd struct{ stopCmd }

// Run disables the key.
func (c *disableCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	effect := "Nothing can use this key, or read what is under it, until it is enabled."
	if len(k.replicas()) > 0 {
		effect = "Nothing can use this key in its own Region until it is enabled."
	}
	d, err := c.stop(ctx, std, k, effect, func() error {
		k.State = "Disabled"
		return k.call(ctx, "DisableKey", nil, nil)
	})
	if err != nil {
		return err
	}
	return c.Report(std, d, "%s is disabled. kmsd key enable undoes that.", c.Key)
}

type deleteCmd struct {
	Days int `default:"30" help:"The waiting period, from 7 to 30 days."`
	stopCmd
}

func (k *key) isDeleted() bool { return strings.HasSuffix(k.State, "Deletion") }

// Run schedules the key's deletion. A deletion that is already scheduled keeps its date.
func (c *deleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	c.Yes = c.Yes || k.isDeleted()
	if err := c.CheckDays(c.Days); err != nil {
		return err
	}
	effect := fmt.Sprintf("This key stops working now. In %d days it is destroyed, and all that it has encrypted is lost.", c.Days)
	if len(k.replicas()) > 0 {
		effect = "This key stops working in its own Region now. Once it is destroyed in every Region, all that it has encrypted is lost."
	}
	d, err := c.stop(ctx, std, k, effect, func() error {
		if k.isDeleted() {
			return nil
		}
		var out metadata
		err := k.call(ctx, "ScheduleKeyDeletion", input{"PendingWindowInDays": c.Days}, &out)
		k.State, k.Deletion = out.State, out.Deletion
		return err
	})
	if err != nil {
		return err
	}
	when := "at " + k.Deletion.String()
	if k.Deletion.IsZero() {
		when = "after its replicas"
	}
	return c.Report(std, d, "%s will be destroyed %s. Until then, kmsd key undelete brings it back.", c.Key, when)
}

type enableCmd struct{ oneKey }

// Run enables the key.
func (c *enableCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if err := k.call(ctx, "EnableKey", nil, nil); err != nil {
		return err
	}
	k.State = "Enabled"
	return c.Report(std, k.metadata, "%s is enabled.", c.Key)
}

type undeleteCmd struct{ oneKey }

// Run cancels the key's deletion. It does not enable the key, which may have been disabled for a reason.
func (c *undeleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if k.isDeleted() {
		if err := k.call(ctx, "CancelKeyDeletion", nil, nil); err != nil {
			return err
		}
		if k, err = describe(ctx, k.client, k.ARN); err != nil {
			return fmt.Errorf("%s will not be deleted, but its new state cannot be shown: %w", c.Key, err)
		}
	}
	if k.State == "Disabled" {
		return c.Report(std, k.metadata, "%s will not be deleted. To use it, run kmsd key enable %[1]s", c.Key)
	}
	return c.Report(std, k.metadata, "%s will not be deleted. Its state is %s.", c.Key, k.State)
}
