package admincmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// RemovePeer is "kmsd remove-peer".
type RemovePeer struct {
	target.Custody
	cli.Confirmation
	ID    string `arg:"" help:"The member's ID, name or address, as shown by kmsd members."`
	Force bool   `help:"Remove the member even if the remaining members would lose quorum. All keys may be lost."`
}

// Reach implements target.Command.
func (*RemovePeer) Reach() target.Reach { return target.Cluster | target.Changes }

// Run removes another member.
func (c *RemovePeer) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	members := listMembers(ctx, client)
	id, err := members.find(c.ID)
	if err != nil {
		return err
	}
	member := members.describe(id)
	what := fmt.Sprintf("Member %s will be permanently removed. Make sure that it is dead. To add it back, run kmsd doctor on its machine.", member)
	if m := members.withID(id); m != nil && m.Healthy {
		fmt.Fprintf(std.Err, "Warning: member %s is running. To retire a running node, use kmsd leave.\n", member)
	}
	fmt.Fprint(std.Err, removalWarnings(members.all, id))
	if err := c.Ask(std, what); err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.RemoveMember, &admin.RemoveMemberRequest{MemberID: id, Force: &c.Force}); err != nil {
		return err
	}
	return c.Done(std, &admin.RemoveMemberResponse{}, "Member "+member+" was removed.")
}
