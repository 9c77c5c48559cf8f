package admincmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// revokeSessionsCmd is "kmsd account revoke-sessions".
type revokeSessionsCmd struct {
	target.Admin
	cli.Confirmation
}

func (*revokeSessionsCmd) Reach() target.Reach { return target.Cluster | target.Changes }

// Run revokes the sessions of all accounts.
func (c *revokeSessionsCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if err := c.Ask(std, "The temporary credentials of all accounts will be revoked. Programs that use them fail until they get new ones."); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.RevokeSessions, nil); err != nil {
		return err
	}
	return c.Done(std, &admin.RevokeSessionsResponse{}, "All sessions are revoked.")
}
