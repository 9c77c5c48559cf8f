package admincmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// accountPurgeCmd is "kmsd account purge".
type accountPurgeCmd struct {
	target.Custody
	cli.Confirmation
	namedAccount
	DeleteKeys bool `help:"Also schedule the deletion of all its keys in 30 days. That is a custody call, which only a rollback cancels."`
}

func (*accountPurgeCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run deletes a closed account's values. The keys come first, so that nothing is deleted if that call is refused.
func (c *accountPurgeCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	v, err := client.Do(ctx, admin.PreviewAccountPurge, &admin.PurgeAccountRequest{AccountID: c.ID})
	if err != nil {
		return err
	}
	values := fmt.Sprintf("The values of account %s (secrets: %d, parameters: %d, KMIP objects: %d, bytes: %d)",
		c.ID, v.Secrets, v.Parameters, v.KMIPObjects, v.Bytes)
	if err := c.Ask(std, values+" will be deleted. A rollback brings back only those in its backup.\n"+c.effectOnKeys(v)); err != nil {
		return err
	}
	keys, err := c.handleKeys(ctx, client, v)
	if err != nil {
		return err
	}
	if err := client.PurgeAccount(ctx, c.ID); err != nil {
		return incompletePurge(err, keys...)
	}
	return c.Done(std, v, append([]string{values + " are deleted."}, keys...)...)
}

// incompletePurge adds the next step to an error, and the lines that say what has become of the keys.
func incompletePurge(err error, keys ...string) error {
	err = fmt.Errorf("the purge is incomplete, and continues if you run it again: %w", err)
	for _, line := range keys {
		err = fmt.Errorf("%w\n%s", err, line)
	}
	return err
}

func (c *accountPurgeCmd) effectOnKeys(v *admin.PreviewAccountPurgeResponse) string {
	if !c.DeleteKeys {
		return "No key is deleted."
	}
	return fmt.Sprintf("Its keys (%d) will be destroyed within 30 days. Whatever they protect is then lost, also in other accounts.", v.Keys+v.PendingKeys)
}

// handleKeys schedules the deletion of the keys on request, and returns the lines that say what becomes of them.
func (c *accountPurgeCmd) handleKeys(ctx context.Context, client *adminclient.Client, v *admin.PreviewAccountPurgeResponse) (lines []string, err error) {
	if v.PendingKeys > 0 {
		lines = append(lines, fmt.Sprintf("Keys that were pending deletion already: %d.", v.PendingKeys))
	}
	if !c.DeleteKeys {
		if v.Keys > 0 {
			lines = append(lines, fmt.Sprintf("Keys that stay: %d. To delete them, run on a node: sudo kmsd account purge %s --delete-keys", v.Keys, c.ID))
		}
		return lines, nil
	}
	date, err := client.DeleteAccountKeys(ctx, c.ID)
	if err != nil {
		return nil, explainKeyDeletion(err)
	}
	if v.Keys > 0 {
		lines = append(lines, fmt.Sprintf("Keys that will be destroyed after %s: %d.", date.Format(time.RFC3339), v.Keys))
	}
	return lines, nil
}

func explainKeyDeletion(err error) error {
	failure, called := errors.AsType[*adminclient.Error](err)
	switch {
	case called && (failure.NeedsUpgrade() || failure.Code == awstypes.CodeUnknownOperation):
		return fmt.Errorf("nothing was deleted, because --delete-keys needs cluster version %d: "+
			"upgrade every node, and release the hold if kmsd status shows one", fsm.VersionAccountKeyDeletion)
	case called && failure.Outcome == adminclient.Refused: // a repetition would be refused too
		return err
	}
	return incompletePurge(err)
}
