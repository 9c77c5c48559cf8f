package admincmd

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// RotateCA is "kmsd rotate-ca". It takes two runs, because only the operator knows when all
// clients trust the next CA.
type RotateCA struct {
	target.Admin
	cli.Confirmation
	Finish bool `help:"Switch all nodes to certificates from the next API CA. Clients that do not trust it yet can no longer connect."`
}

// Reach implements target.Command.
func (*RotateCA) Reach() target.Reach { return target.Cluster | target.Changes | target.Unsigned }

// Run creates the next API CA or, with --finish, activates it.
func (c *RotateCA) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	done := "Distribute the output of kmsd ca to all clients: it contains the current and the next API CA.\n" +
		"Check that each has both, because some imports, such as Java's keytool, take only a file's first certificate.\n" +
		"Everyone with a login, you too, runs kmsd login to get both. Then run kmsd rotate-ca --finish."
	if c.Finish {
		if err := c.Ask(std, "All nodes will switch to certificates from the next API CA. Clients that do not trust it will no longer be able to connect."); err != nil {
			return err
		}
		done = "The next API CA is in use. Until clients stop trusting the old one, whoever has its key can pose as the cluster.\n" +
			"Replace every copy of the CA bundle with the output of kmsd ca, which now has only the new CA.\n" +
			"Everyone runs kmsd login once more, and deletes the old CA from their browser."
	}
	if _, err := client.Do(ctx, admin.RotateAuthority, &admin.RotateAuthorityRequest{Finish: &c.Finish}); err != nil {
		return err
	}
	return c.Done(std, &admin.RotateAuthorityResponse{}, strings.Split(done, "\n")...)
}
