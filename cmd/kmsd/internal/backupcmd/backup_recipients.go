package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/wire/admin"
)

// backupRecipientsCmd is "kmsd backup recipients".
type backupRecipientsCmd struct {
	target.Custody
	admincmd.RootChoice
	Recipients []string `arg:"" help:"The age public keys (age1…), as printed by age-keygen."`
}

func (*backupRecipientsCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run replaces the recipients. --rotate-root applies even if it removes none, so that an interrupted run can be repeated.
func (c *backupRecipientsCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	s, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return err
	}
	if err := c.expand(s.BackupRecipients); err != nil {
		return err
	}
	removed := slices.DeleteFunc(s.BackupRecipients, func(r string) bool { return slices.Contains(c.Recipients, r) })
	if err := c.confirm(ctx, std, removed); err != nil {
		return err
	}
	if err := c.CheckRotation(ctx, client, c.HasEndpoint()); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.SetBackupRecipients, &admin.SetBackupRecipientsRequest{Recipients: c.Recipients}); err != nil {
		return c.adviseAfter(err)
	}
	if err := c.FinishRotation(ctx, std, client, &c.Admin); err != nil {
		return err
	}
	lines := []string{"Future backups will be encrypted to the new recipients. Existing backups are unchanged."}
	if len(removed) > 0 || c.RotateRoot {
		lines = append(lines, c.Outcome()...)
	}
	return c.Done(std, &admin.SetBackupRecipientsResponse{}, lines...)
}

// expand completes the current recipients that were copied as kmsd status shows them.
func (c *backupRecipientsCmd) expand(current []string) error {
	for i, typed := range c.Recipients {
		if at := slices.IndexFunc(current, func(r string) bool { return backup.Abbreviate("", r) == typed }); at >= 0 {
			c.Recipients[i] = current[at]
		} else if strings.Contains(typed, "…") {
			return cli.Usagef("public key %d is abbreviated, and is not a current recipient: pass the whole key", i+1)
		}
	}
	return nil
}

func (c *backupRecipientsCmd) confirm(ctx context.Context, std *cli.Streams, removed []string) error {
	change := "Future backups will be encrypted to these public keys:\n  " + backup.Abbreviate("\n  ", c.Recipients...)
	if len(removed) > 0 {
		change += "\nand no longer to these:\n  " + backup.Abbreviate("\n  ", removed...)
	}
	if len(removed) > 0 && !c.HasChosen() {
		return c.Choose(ctx, std, change)
	}
	return c.Ask(std, c.WithEffect(change))
}

// adviseAfter names the flag after a change that may have taken effect, because a second run would then not ask.
func (c *backupRecipientsCmd) adviseAfter(err error) error {
	if failure, ok := errors.AsType[*adminclient.Error](err); ok && failure.Outcome == adminclient.Unknown && c.RotateRoot {
		return fmt.Errorf("%w\nThe root key was not rotated. Repeat the command with --rotate-root", err)
	}
	return err
}
