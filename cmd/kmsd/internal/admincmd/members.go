package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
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
	if std.OnTerminal() {
		rows = fewerColumns(rows)
	}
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

// fewerColumns makes the table fit a terminal. Commands take a member's name, so it keeps the IDs only if
// the names do not tell the members apart.
func fewerColumns(rows [][]string) (narrow [][]string) {
	hidden := []string{"LAG", "LEASE", "VERSION"}
	names := map[string]bool{"-": true}
	for _, row := range rows[1:] {
		names[row[1]] = true
	}
	if len(names) == len(rows) {
		hidden = append(hidden, "ID")
	}
	for _, row := range rows {
		var cells []string
		for column, cell := range row {
			if !slices.Contains(hidden, rows[0][column]) {
				cells = append(cells, cell)
			}
		}
		narrow = append(narrow, cells)
	}
	return narrow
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
