package keycmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// keyRotateManagedCmd is "kmsd key rotate-managed".
type keyRotateManagedCmd struct {
	target.Admin
	Accounts []string `arg:"" optional:"" placeholder:"ACCOUNT" help:"The IDs of the accounts. Default: all, which also needs kmsd:ListAccounts."`
}

func (*keyRotateManagedCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run rotates the keys, one account after another.
func (c *keyRotateManagedCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if len(c.Accounts) == 0 {
		all, err := client.Accounts(ctx)
		if err != nil {
			return err
		}
		for _, account := range all.Accounts {
			c.Accounts = append(c.Accounts, account.AccountID)
		}
	}
	out := new(admin.RotateManagedKeysResponse)
	for _, account := range c.Accounts {
		rotated, err := client.RotateManagedKeys(ctx, account)
		out.Rotated += rotated
		if err != nil {
			return fmt.Errorf("stopped at account %s (keys rotated so far: %d): %w", account, out.Rotated, err)
		}
	}
	if out.Rotated == 0 {
		return c.Done(std, out, "AWS managed keys rotated: 0.")
	}
	return c.Done(std, out, fmt.Sprintf("AWS managed keys rotated: %d.", out.Rotated),
		"Stored values stay under the old material until their accounts run kmsd key move-values.")
}
