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
	out, err := client.Do(ctx, admin.ListMembers, nil)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.Answer(std, out)
	}
	rows := memberRows(out.Members)
	notes, verdict := memberNotes(out.Members), describeQuorum(out)
	before, after := "", "\n"+joinNotes(notes)+verdict
	if std.OnTerminal() {
		std.SortByName(rows, 1)
		rows = fewerColumns(rows)
		before, after = verdict+NamesOf(out.Members).Replace(joinNotes(mergeNotes(notes)))+"\n", ""
	}
	fmt.Fprint(std.Out, before)
	if err := std.Table(rows...); err != nil {
		return err
	}
	_, err = fmt.Fprint(std.Out, after)
	return err
}

func memberRows(members []admin.Member) [][]string {
	rows := [][]string{{"ID", "NAME", "ROLE", "HEALTHY", "ADDRESS", "API", "HEARD", "LAG", "LEASE", "VERSION", "RELEASE"}}
	hasSites := len(Sites(members)) > 0
	if hasSites {
		rows[0] = append(rows[0], "SITE")
	}
	for _, m := range members {
		row := memberRow(&m)
		if hasSites {
			row = append(row, cmp.Or(m.Site, "-"))
		}
		rows = append(rows, row)
	}
	return rows
}

// A memberNote is a problem that a member reports. text continues the sentence after the member's name or label.
type memberNote struct{ name, label, text string }

func memberNotes(members []admin.Member) (notes []memberNote) {
	for _, m := range members {
		add := func(text string) {
			notes = append(notes, memberNote{cmp.Or(m.Name, m.Address), memberLabel(m.Name, m.Address), text})
		}
		if !m.StaleUntil.IsZero() {
			add("may serve stale reads until " + m.StaleUntil.Format(time.RFC3339))
		}
		for _, why := range m.NotReady {
			add("is not ready: " + why)
		}
		for _, what := range m.Warnings {
			add("warns: " + what)
		}
	}
	return notes
}

// mergeNotes gives each problem once, with the names of all members that have it.
func mergeNotes(notes []memberNote) (merged []memberNote) {
	for _, n := range notes {
		i := slices.IndexFunc(merged, func(other memberNote) bool { return other.text == n.text })
		if i < 0 {
			merged = append(merged, n)
			continue
		}
		merged[i].name += ", " + n.name
		merged[i].label = "Each of " + merged[i].name
	}
	return merged
}

func joinNotes(notes []memberNote) (text string) {
	for _, n := range notes {
		text += safetext.Cell(n.label+" "+n.text) + "\n"
	}
	return text
}

// describeQuorum returns the lines that say which failures the cluster tolerates.
func describeQuorum(list *admin.ListMembersResponse) string {
	q := list.Quorum
	if !slices.ContainsFunc(list.Members, func(m admin.Member) bool { return m.Role == admin.RoleLeader }) {
		return fmt.Sprintf("There is no leader. %d of %d voters are reachable, and a quorum requires %d.\n", q.Healthy, q.Voters, q.Needed)
	}
	if sites := DescribeSites(list); sites != "" {
		return fmt.Sprintf("Sites: %s.\n%v.\n", sites, q)
	}
	return fmt.Sprintf("%v.\n", q)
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
