package admincmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/admin"
)

// revokeSessionsCmd is "kmsd account revoke-sessions".
type revokeSessionsCmd struct {
	operator
	cli.Confirmation
}

// Run revokes the sessions of all accounts.
func (c *revokeSessionsCmd) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	if err := c.Ask(std, "The temporary credentials of all accounts will be revoked. Programs that use them fail until they get new ones."); err != nil {
		return err
	}
	if err := client.RevokeSessions(ctx); err != nil {
		return c.outcome(err)
	}
	return c.done(std, &admin.RevokeSessionsResponse{}, "All sessions are revoked.")
}
