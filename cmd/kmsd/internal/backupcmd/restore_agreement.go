package backupcmd

import (
	"context"
	"errors"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// RestoreAgreement is "kmsd restore-agreement", the only command for administrators of accounts other
// than the operator account.
type RestoreAgreement struct {
	target.Admin
	Key string `arg:"" placeholder:"ARN" help:"The ARN of the key, secret, parameter or KMIP object that was deleted, or that has lost material or versions."`
}

// Reach implements target.Command.
func (*RestoreAgreement) Reach() target.Reach { return target.Account | target.Changes }

// Run records the agreement of the account whose credentials sign the request.
func (c *RestoreAgreement) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.ResolveKeys(ctx, std, &c.Key); err != nil {
		return err
	}
	out, err := client.Do(ctx, admin.AgreeToRestoreKey, &admin.AgreeToRestoreKeyRequest{KeyARN: c.Key})
	if errors.Is(err, adminclient.ErrNoCredentials) {
		return target.NeedsCredentials(err, "this command needs credentials of the key's account: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if err != nil {
		return err
	}
	effect := "A deleted key is restored disabled, with a key policy that names only this account. An existing key regains its lost material and keeps its state."
	if fsm.IsValueARN(c.Key) {
		effect = "It is usable at once, and returns with only the Deny statements of its resource policy. A restored version of a parameter becomes the latest if it has the highest number."
	}
	return c.Done(std, out, "The operators may restore "+c.Key+" until "+out.Until.Format(time.RFC3339)+".", effect)
}
