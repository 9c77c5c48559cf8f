package admincmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// accountPurgeCmd is "kmsd account purge".
type accountPurgeCmd struct {
	target.Admin
	cli.Confirmation
	namedAccount
}

func (*accountPurgeCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run deletes a closed account's values.
func (c *accountPurgeCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	v, err := client.PreviewAccountPurge(ctx, c.ID)
	if err != nil {
		return err
	}
	values := fmt.Sprintf("The values of account %s (secrets: %d, parameters: %d, KMIP objects: %d, bytes: %d)",
		c.ID, v.Secrets, v.Parameters, v.KMIPObjects, v.Bytes)
	if err := c.Ask(std, values+" will be deleted. A rollback brings back only those in its backup."); err != nil {
		return err
	}
	if err := client.PurgeAccount(ctx, c.ID); err != nil {
		return fmt.Errorf("the purge is incomplete, and continues if you run it again: %w", err)
	}
	return c.Done(std, v, values+" are deleted.")
}
