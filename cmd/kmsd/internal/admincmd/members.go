package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/client/adminclient"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// Members is "kmsd members".
type Members struct{ target.Admin }

// Reach implements target.Command.
func (*Members) Reach() target.Reach { return target.Cluster | target.Unsigned }

// Run prints the members.
func (c *Members) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	out, err := client.Members(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	rows := [][]string{{"ID", "NAME", "ROLE", "HEALTHY", "ADDRESS", "API", "HEARD", "LAG", "LEASE", "VERSION", "RELEASE"}}
	text := "\n"
	hasSites := len(Sites(out.Members)) > 0
	if hasSites {
		rows[0] = append(rows[0], "SITE")
	}
	for _, m := range out.Members {
		row := memberRow(&m)
		if hasSites {
			row = append(row, cmp.Or(m.Site, "-"))
		}
		rows = append(rows, row)
		if !m.StaleUntil.IsZero() {
			text += safetext.Cell(memberLabel(m.Name, m.Address)+" may serve stale reads until "+m.StaleUntil.Format(time.RFC3339)) + "\n"
		}
		for _, why := range m.NotReady {
			text += safetext.Cell(memberLabel(m.Name, m.Address)+" is not ready: "+why) + "\n"
		}
		for _, what := range m.Warnings {
			text += safetext.Cell(memberLabel(m.Name, m.Address)+" warns: "+what) + "\n"
		}
	}
	std.SortByName(rows, 1)
	if err := std.Table(rows...); err != nil {
		return err
	}
	if !slices.ContainsFunc(out.Members, func(m admin.Member) bool { return m.Role == admin.RoleLeader }) {
		_, err = fmt.Fprintf(std.Out, "%sThere is no leader. %d of %d voters are reachable, and a quorum requires %d.\n", text, out.Quorum.Healthy, out.Quorum.Voters, out.Quorum.Needed)
		return err
	}
	if sites := DescribeSites(out); sites != "" {
		text += "Sites: " + sites + ".\n"
	}
	_, err = fmt.Fprintf(std.Out, "%s%v.\n", text, out.Quorum)
	return err
}

// memberLabel returns the name and address by which messages refer to a member.
func memberLabel(name, address string) string {
	switch "" {
	case name:
		return address
	case address:
		return name
	}
	return name + " at " + address
}

func memberRow(m *admin.Member) []string {
	healthy, lastContact, lag, lease := "no", "-", "-", "-"
	if m.Healthy {
		healthy = "yes"
	}
	if m.LastContact != nil {
		lastContact = (time.Duration(*m.LastContact) * time.Millisecond).String() + " ago"
	}
	if m.Lag != nil {
		lag = formatNumber(*m.Lag)
	}
	if m.Lease != nil {
		lease = (time.Duration(*m.Lease) * time.Millisecond).String()
	}
	return []string{m.MemberID, cmp.Or(m.Name, "-"), m.Role, healthy, cmp.Or(m.Address, "-"), cmp.Or(m.APIAddress, "-"),
		lastContact, lag, lease, formatNumber(uint64(m.Version)), cmp.Or(m.Release, "-")}
}

// leaveTimeout is enough for a node that leaves after the longest drain.
const leaveTimeout = config.MaxDrain + 70*time.Second

// Leave is "kmsd leave".
type Leave struct {
	target.Admin
	cli.Confirmation
	Force bool `help:"Leave even if the remaining members would lose quorum, if this is the last member, or if its disk has writes that the cluster lacks. All keys may be lost."`
}

// Reach implements target.Command.
func (*Leave) Reach() target.Reach { return target.Node | target.Changes | target.Unsigned }

// Run makes the node leave its cluster.
func (c *Leave) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.ClientWithTimeout(std, leaveTimeout)
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("Node %s will permanently leave cluster %s. Its keys and its Raft log will be erased, and the server will exit.", s.NodeID, s.ClusterID)
	fmt.Fprint(std.Err, removalWarnings(ctx, client, s.NodeID))
	if err := c.Ask(std, what); err != nil {
		return err
	}
	// The ID ensures that no other node leaves if a load balancer routes this call elsewhere.
	if err := client.Leave(ctx, &admin.LeaveClusterRequest{MemberID: &s.NodeID, Force: &c.Force}); err != nil {
		return err
	}
	return c.Done(std, &admin.LeaveClusterResponse{}, "Node "+s.NodeID+" has left the cluster.")
}

// RemovePeer is "kmsd remove-peer".
type RemovePeer struct {
	target.Admin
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
	id, err := findMember(ctx, client, c.ID)
	if err != nil {
		return err
	}
	member := c.ID
	if id != member {
		member += " (" + id + ")"
	}
	what := fmt.Sprintf("Member %s will be permanently removed. Make sure that it is dead. To add it back, run kmsd doctor on its machine.", member)
	fmt.Fprint(std.Err, removalWarnings(ctx, client, id))
	if err := c.Ask(std, what); err != nil {
		return err
	}
	if err := client.RemoveMember(ctx, id, c.Force); err != nil {
		return err
	}
	return c.Done(std, &admin.RemoveMemberResponse{}, "Member "+member+" was removed.")
}

// memberID matches a member ID.
var memberID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// findMember returns the ID of the member whose name or address, with or without the port, is text.
func findMember(ctx context.Context, client *adminclient.Client, text string) (string, error) {
	if memberID.MatchString(text) {
		return text, nil
	}
	list, err := client.Members(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, m := range list.Members {
		names := []string{m.Name, m.Address, m.APIAddress}
		for _, address := range names[1:] {
			if host, _, err := net.SplitHostPort(address); err == nil {
				names = append(names, host)
			}
		}
		if slices.Contains(names, text) {
			ids = append(ids, m.MemberID)
		}
	}
	switch len(ids) {
	case 0:
		return "", &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("no member has the ID, name or address %q", text)}
	case 1:
		return ids[0], nil
	}
	return "", &cli.ExitError{Code: cli.ExitUsage, Err: fmt.Errorf("%s matches several members (%s): specify one by its ID", text, strings.Join(ids, ", "))}
}
