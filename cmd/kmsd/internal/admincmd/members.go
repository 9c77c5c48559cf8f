package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/adminclient"
	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// Status is "kmsd status". Its exit code reports whether the node is ready, so that it can be used
// as a health check.
type Status struct{ operator }

// Run prints the state of the node.
func (c *Status) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	if err != nil {
		return c.outcome(err)
	}
	if c.JSON {
		err = c.answer(std, s)
	} else {
		err = std.Table(statusRows(s)...)
	}
	if err == nil && !s.Ready {
		err = errors.New("the node is not ready to serve requests")
	}
	return err
}

func statusRows(s *admin.GetStatusResponse) [][]string {
	leader := s.LeaderID
	if leader == "" {
		leader = "not known"
	}
	account := s.OperatorAccount
	if account == "" {
		account = "not known"
	}
	tolerance := "not known"
	if s.Quorum != nil {
		tolerance = strconv.Itoa(s.Quorum.FailureTolerance)
	}
	ready := "yes"
	if !s.Ready {
		ready = "no: " + strings.Join(s.NotReady, "; ")
	}
	rows := [][]string{
		{"Ready", ready},
		{"Name", s.Name},
		{"Node", s.NodeID},
		{"Cluster", s.ClusterID},
		{"Operator account", account},
		{"Role", s.Role},
		{"Leader", leader},
		{"Failure tolerance", tolerance},
		{"Term", formatNumber(s.Term)},
		{"Applied", formatNumber(s.Applied)},
		{"Stable", formatNumber(s.Stable)},
		{"Release", s.Release},
		{"Cluster version", fmt.Sprintf("%d (this node supports %d)", s.ClusterVersion, s.SupportedVersion)},
	}
	for _, m := range s.OtherReleases {
		release := "runs " + m.Release
		if m.Release == "" {
			release = "does not report its release"
		}
		rows = append(rows, []string{"Other release", memberLabel(m.Name, m.Address) + " " + release})
	}
	rows = append(rows, [][]string{
		{"Starts", formatNumber(s.Starts)},
		{"Seal", s.Seal},
		{"Disk", fmt.Sprintf("%s of %s free", formatSize(s.DiskFree), formatSize(s.DiskSize))},
	}...)
	for _, v := range s.Volumes {
		if !slices.Contains(v.Holds, admin.HoldsData) {
			rows = append(rows, []string{"Audit disk", fmt.Sprintf("%s of %s free", formatSize(v.Free), formatSize(v.Size))})
		}
	}
	rows = append(rows, []string{"Clock", fmt.Sprintf("%+d ms from the members' median", s.WallOffset)})
	if s.Lease != nil {
		rows = append(rows, []string{"Lease", leaseText(s.Lease)})
	}
	if !s.CertificateExpires.IsZero() {
		rows = append(rows, []string{"Node certificate", "until " + s.CertificateExpires.UTC().Format(time.RFC3339)})
	}
	if !s.APICertificateExpires.IsZero() {
		rows = append(rows, []string{"API certificate", "until " + s.APICertificateExpires.UTC().Format(time.RFC3339)})
	}
	if d := s.DestroyedSecrets; d != nil {
		rows = append(rows, []string{"Destroyed secrets", "on the disk, sealed, since " + d.Since.UTC().Format(time.RFC3339)})
	}
	if d := s.DestroyedInBackups; d != nil {
		until := "until the next backup is created"
		if !d.Until.IsZero() {
			until = "until " + d.Until.UTC().Format(time.DateOnly)
		}
		rows = append(rows, []string{"Destroyed secrets", "in the cluster's own backups " + until})
	}
	if r := s.RootKeyRotation; r != nil {
		rows = append(rows, []string{"Root key", rootText(r)})
	}
	rows = append(rows, backupRows(s)...)
	for _, w := range s.Warnings {
		rows = append(rows, []string{"Warning", w})
	}
	return rows
}

func backupRows(s *admin.GetStatusResponse) (rows [][]string) {
	for _, r := range s.BackupRecipients {
		rows = append(rows, []string{"Backup recipient", r})
	}
	if !s.LastBackup.IsZero() {
		rows = append(rows, []string{"Last backup", s.LastBackup.UTC().Format(time.RFC3339)})
	}
	if s.Unbacked == nil {
		return rows
	}
	rows = append(rows, []string{"In no backup", node.DescribeKeyCount(*s.Unbacked)})
	if s.OnlyOnNodes != nil && *s.OnlyOnNodes != *s.Unbacked {
		rows = append(rows, []string{"Only on the nodes", node.DescribeKeyCount(*s.OnlyOnNodes)})
	}
	return rows
}

func leaseText(l *admin.Lease) string {
	switch {
	case l.Mode == admin.LeasesOff:
		return "off: every read asks the leader"
	case l.Missing != "":
		return "none: " + l.Missing
	}
	return (time.Duration(l.Remaining) * time.Millisecond).String() + " left"
}

func formatNumber(n uint64) string { return strconv.FormatUint(n, 10) }

// formatSize formats a number of bytes with a unit.
func formatSize(n uint64) string {
	const gib, mib = 1 << 30, 1 << 20
	if n >= 10*gib {
		return formatNumber(n/gib) + " GiB"
	}
	return formatNumber(n/mib) + " MiB"
}

// Members is "kmsd members".
type Members struct{ operator }

// Run prints the members.
func (c *Members) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	out, err := client.Members(ctx)
	if err != nil {
		return c.outcome(err)
	}
	if c.JSON {
		return c.answer(std, out)
	}
	rows := [][]string{{"ID", "NAME", "ROLE", "HEALTHY", "ADDRESS", "API", "HEARD", "LAG", "LEASE", "VERSION", "RELEASE"}}
	text := "\n"
	for _, m := range out.Members {
		rows = append(rows, memberRow(&m))
		for _, why := range m.NotReady {
			text += safetext.Cell(memberLabel(m.Name, m.Address)+" is not ready: "+why) + "\n"
		}
		for _, what := range m.Warnings {
			text += safetext.Cell(memberLabel(m.Name, m.Address)+" warns: "+what) + "\n"
		}
	}
	if err := std.Table(rows...); err != nil {
		return err
	}
	if !slices.ContainsFunc(out.Members, func(m admin.Member) bool { return m.Role == admin.RoleLeader }) {
		_, err = fmt.Fprintf(std.Out, "%sThere is no leader. %d of %d voters are reachable, and a quorum requires %d.\n", text, out.Quorum.Healthy, out.Quorum.Voters, out.Quorum.Needed)
		return err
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
	operator
	cli.Confirmation
	Force bool `help:"Leave even if the remaining members would lose quorum, or if this is the last member. All keys may be lost."`
}

// Run makes the node leave its cluster.
func (c *Leave) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.clientWithTimeout(std, leaveTimeout)
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	if err != nil {
		return c.outcome(err)
	}
	what := fmt.Sprintf("Node %s will permanently leave cluster %s. Its keys and its Raft log will be erased, and the server will exit.", s.NodeID, s.ClusterID)
	if err := c.Ask(std, what); err != nil {
		return err
	}
	// The ID ensures that no other node leaves if a load balancer routes this call elsewhere.
	if err := client.Leave(ctx, &admin.LeaveClusterRequest{MemberID: &s.NodeID, Force: &c.Force}); err != nil {
		return c.outcome(err)
	}
	return c.done(std, &admin.LeaveClusterResponse{}, "Node "+s.NodeID+" has left the cluster.")
}

// RemovePeer is "kmsd remove-peer".
type RemovePeer struct {
	operator
	cli.Confirmation
	ID    string `arg:"" help:"The member's ID, name or address, as shown by kmsd members."`
	Force bool   `help:"Remove the member even if the remaining members would lose quorum. All keys may be lost."`
}

// Run removes another member.
func (c *RemovePeer) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.client(std)
	if err != nil {
		return err
	}
	id, err := c.find(ctx, client, c.ID)
	if err != nil {
		return err
	}
	member := c.ID
	if id != member {
		member += " (" + id + ")"
	}
	what := fmt.Sprintf("Member %s will be permanently removed. Make sure that it is dead. To add it back, you must wipe it and join it again.", member)
	if err := c.Ask(std, what); err != nil {
		return err
	}
	if err := client.RemoveMember(ctx, id, c.Force); err != nil {
		return c.outcome(err)
	}
	return c.done(std, &admin.RemoveMemberResponse{}, "Member "+member+" was removed.")
}

// memberID matches a member ID.
var memberID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// find returns the ID of the member whose name or address, with or without the port, is text.
func (o *operator) find(ctx context.Context, client *adminclient.Client, text string) (string, error) {
	if memberID.MatchString(text) {
		return text, nil
	}
	list, err := client.Members(ctx)
	if err != nil {
		return "", o.outcome(err)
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
