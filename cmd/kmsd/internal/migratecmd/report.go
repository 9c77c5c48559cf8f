package migratecmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Output is what --json prints. Its only member is "plan" or "result".
type Output map[string][]*entry

func (m *migration) printPlan(entries []*entry) error {
	slices.SortStableFunc(entries, byStatus)
	keys := [][]string{{"PLAN", "KEY", "SOURCE ARN", "TARGET ARN", "REMARKS"}}
	values := [][]string{{"PLAN", "KIND", "SOURCE", "TARGET", "VERSIONS", "REMARKS"}}
	for _, e := range m.shown(entries) {
		if e.Kind == kindKey {
			keys = append(keys, []string{e.Status, shorten(e.Source), e.SourceARN, cmp.Or(e.TargetARN, "-"), e.remarks()})
		} else {
			values = append(values, []string{e.Status, e.Kind, shorten(e.Source), shorten(e.Target), strconv.Itoa(e.Versions), e.remarks()})
		}
	}
	rows := slices.Concat(keys, [][]string{nil}, values)
	if len(keys) == 1 {
		rows = values
	} else if len(values) == 1 {
		rows = keys
	}
	return cmp.Or(m.print("Plan", entries, rows), m.printReplacements(entries), m.printRemedies(entries, statusRefused))
}

// printReplacements lists each replacement once, with the first of the keys and values whose policies have it.
func (m *migration) printReplacements(entries []*entry) error {
	const shownNames = 3
	names := map[replacement][]string{}
	for _, e := range entries {
		for _, r := range e.Replacements {
			names[r] = append(names[r], shorten(e.Source))
		}
	}
	if m.JSON || len(names) == 0 {
		return nil
	}
	rows := [][]string{{"PRINCIPAL", "BECOMES", "RUN BY TEAM", "IN THE POLICY OF"}}
	for _, r := range slices.SortedFunc(maps.Keys(names), bySource) {
		policies := strings.Join(names[r][:min(len(names[r]), shownNames)], ", ")
		if more := len(names[r]) - shownNames; more > 0 {
			policies += fmt.Sprintf(" and %d more", more)
		}
		rows = append(rows, []string{resourceOf(r.Source), resourceOf(r.Target), cmp.Or(r.Team, "-"), policies})
	}
	return cmp.Or(m.std.Printf("\n"), m.std.Table(rows...))
}

// shown returns the entries of a table. A terminal gets the refusals last, where they stay visible, and no
// unchanged entries without a remark, unless the user has asked for the keys.
func (m *migration) shown(entries []*entry) []*entry {
	if !m.std.OnTerminal() {
		return entries
	}
	shown := where(entries, func(e *entry) bool {
		return e.Status != statusUnchanged || e.Reason != "" || len(e.NotCopied) > 0 || m.copiesOnlyKeys()
	})
	slices.SortStableFunc(shown, func(a, b *entry) int { return byStatus(b, a) })
	return shown
}

// warnOfPolicies repeats two remarks below the plan, because they concern who can read the values.
func (m *migration) warnOfPolicies(entries []*entry) {
	m.warnOfEntries(where(entries, func(e *entry) bool { return e.otherPolicy }),
		"these keys' pairs have other policies, so other principals may read the copies")
	m.warnOfEntries(where(entries, func(e *entry) bool { return e.mayWiden && e.Status != statusRefused }),
		"more programs may read the copies of these, so check their remarks")
}

func (m *migration) warnOfEntries(entries []*entry, warning string) {
	var names []string
	for _, e := range entries {
		names = append(names, e.Source)
	}
	if len(names) > 0 {
		m.std.PrintError(fmt.Errorf("warning: %s: %s", warning, strings.Join(names, ", ")))
	}
}

func (e *entry) remarks() string {
	if len(e.NotCopied) > 0 {
		return strings.TrimPrefix(e.Reason+"; not copied: "+strings.Join(e.NotCopied, ", "), "; ")
	}
	return cmp.Or(e.Reason, "-")
}

func (m *migration) printResult(entries []*entry) error {
	slices.SortStableFunc(entries, byStatus)
	rows := [][]string{{"RESULT", "SOURCE", "TARGET OR ERROR"}}
	for _, e := range m.shown(entries) {
		switch e.Status {
		case statusFailed:
			rows = append(rows, []string{e.Status, cmp.Or(e.SourceARN, e.Source), e.Reason})
		case statusCopied:
			rows = append(rows, []string{e.Status, cmp.Or(e.SourceARN, e.Source), e.TargetARN})
		}
	}
	return cmp.Or(m.print("Result", entries, rows), m.printRemedies(entries, statusFailed))
}

func byStatus(a, b *entry) int {
	return slices.Index(statuses, a.Status) - slices.Index(statuses, b.Status)
}

// print prints the entries as JSON, or their table and their number by status.
func (m *migration) print(title string, entries []*entry, rows [][]string) error {
	if m.JSON {
		return m.std.JSON(Output{strings.ToLower(title): entries})
	}
	var counts []string
	for _, status := range statuses {
		n := count(entries, status)
		if (&entry{Status: status}).writes() {
			status = "to " + status
		}
		if n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", status))
		}
	}
	return cmp.Or(m.std.Table(rows...), m.std.Printf("%s: %s.\n", title, strings.Join(counts, ", ")))
}

// outdatedNames returns a line for each unfinished copy that may lack its source's current value.
func outdatedNames(entries []*entry) string {
	var lines strings.Builder
	for _, e := range entries {
		if e.outdated {
			fmt.Fprintf(&lines, "\nThe %s %s may serve an old version until another run has finished it.", e.Kind, e.Target)
		}
	}
	return lines.String()
}

// shorten keeps one long name from widening every row. JSON has whole names.
func shorten(name string) string { return safetext.Shorten(name, 40) }

func count(entries []*entry, status string) int {
	return len(where(entries, func(e *entry) bool { return e.Status == status }))
}
