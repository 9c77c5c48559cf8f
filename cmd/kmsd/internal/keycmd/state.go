package keycmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/callers"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// stopCmd is embedded by the commands that stop a key's use.
type stopCmd struct{ manyKeys }

// stop makes a change that stops the key, and shows what depends on the key. It shows that before it asks. With --yes,
// it makes and reports the change first, so as not to delay it. change returns the sentence that reports it.
func (c *stopCmd) stop(ctx context.Context, std *cli.Streams, k *key, effect string, change func() (string, error)) error {
	if c.Yes {
		return c.stopAtOnce(ctx, std, k, change)
	}
	checked := sayIfSlow(std, "who and what uses "+c.Key)
	d := k.details(ctx, callers.Timeout)
	checked()
	if err := std.ErrTable(d.rows(std.ErrOnTerminal())...); err != nil {
		return err
	}
	d.warnOfReplicas(std)
	if err := c.Ask(std, "Key "+safetext.Line(c.Key)+":\n"+effect); err != nil {
		return err
	}
	done, err := change()
	if err != nil {
		return err
	}
	return c.Report(std, d, "%s", done)
}

func (c *stopCmd) stopAtOnce(ctx context.Context, std *cli.Streams, k *key, change func() (string, error)) error {
	done, err := change()
	if err == nil && !c.JSON {
		err = std.Printf("%s\n", done)
	}
	if err != nil {
		return err
	}
	checked := sayIfSlow(std, "who and what used "+c.Key)
	d := k.details(ctx, callers.TimeoutAfterChange)
	checked()
	d.warnOfReplicas(std)
	if c.JSON {
		return std.JSON(d)
	}
	return std.ErrTable(d.rows(std.ErrOnTerminal())...)
}

type disableCmd struct{ stopCmd }

// Run disables the key.
func (c *disableCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.namesMany() {
		return c.changeAll(ctx, std, disableAll)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	effect := "Nothing can use this key, or read what is under it, until it is enabled."
	if len(k.replicas()) > 0 {
		effect = "Nothing can use this key in its own Region until it is enabled."
	}
	return c.stop(ctx, std, k, effect, func() (string, error) {
		k.State = "Disabled"
		return c.Key + " is disabled. kmsd key enable undoes that.", k.call(ctx, "DisableKey", nil, nil)
	})
}

type deleteCmd struct {
	Days int `default:"30" help:"The waiting period, from 7 to 30 days."`
	stopCmd
}

func (k *key) isDeleted() bool { return strings.HasSuffix(k.State, "Deletion") }

// Run schedules the key's deletion. A deletion that is already scheduled keeps its date.
func (c *deleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	k, err := c.openOne(ctx, std, "This command takes one key, and neither a prefix nor standard input.")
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
	return c.stop(ctx, std, k, effect, func() (string, error) {
		if !k.isDeleted() {
			var out metadata
			if err := k.call(ctx, "ScheduleKeyDeletion", input{"PendingWindowInDays": c.Days}, &out); err != nil {
				return "", err
			}
			k.State, k.Deletion = out.State, out.Deletion
		}
		when := "at " + k.Deletion.String()
		if k.Deletion.IsZero() {
			when = "after its replicas"
		}
		return c.Key + " will be destroyed " + when + ". Until then, kmsd key undelete brings it back.", nil
	})
}

const noPrefix = "This command takes no prefix, which would revive erased customers. Pass - and list the keys on standard input."

type enableCmd struct{ manyKeys }

// Run enables the key.
func (c *enableCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.readsInput() {
		return c.changeAll(ctx, std, enableAll)
	}
	k, err := c.openOne(ctx, std, noPrefix)
	if err != nil {
		return err
	}
	if err := k.call(ctx, "EnableKey", nil, nil); err != nil {
		return err
	}
	k.State = "Enabled"
	return c.Report(std, k.metadata, "%s is enabled.", c.Key)
}

type undeleteCmd struct{ manyKeys }

// Run cancels the key's deletion. It does not enable the key, which may have been disabled for a reason.
func (c *undeleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.readsInput() {
		return c.changeAll(ctx, std, undeleteAll)
	}
	k, err := c.openOne(ctx, std, noPrefix)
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
		enable := c.withTarget(std, safetext.NewCommand("kmsd key enable", c.Key))
		return c.Report(std, k.metadata, "%s will not be deleted. To use it, run %s", c.Key, enable)
	}
	return c.Report(std, k.metadata, "%s will not be deleted. Its state is %s.", c.Key, k.State)
}
