package keycmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// maxShown limits a list that has a line for each item.
	maxShown = 20
	// maxInLine limits a list on a terminal, where its items share a line.
	maxInLine = 5
)

// A table has labels and values. Failed lookups get no rows of their own, but one line at the end.
type table struct {
	// terminal selects names instead of ARNs, and short lists.
	terminal bool
	names    cli.Names
	rows     [][]string
	// reasons has the keys of unchecked, in the order of their first use.
	reasons []string
	// unchecked maps each reason for a failure to the facts that could not be looked up.
	unchecked map[string][]string
	unlisted  []string
}

func (k *key) newTable(terminal bool) *table {
	arn, _ := awstypes.ParseARN(k.ARN)
	return &table{terminal: terminal, names: cli.Names{Account: arn.Account, Region: arn.Region}}
}

func (t *table) add(label, text string) { t.rows = append(t.rows, []string{label, text}) }

// addFact adds a row, unless its lookup failed.
func (t *table) addFact(label, text string, g gap) {
	if g.failure != "" {
		t.skip(subjectOf(label), g.failure)
		return
	}
	t.add(label, text)
}

func (t *table) addList(label string, items []string, g gap) {
	if t.terminal {
		items = inOneLine(items, maxInLine)
	}
	t.addLines(label, items, maxShown, g)
}

// addIfAny adds a list, unless it is known to be empty.
func (t *table) addIfAny(label string, list partialList[string]) {
	if list.mayHaveItems() {
		t.addList(label, list.Items, list.gap)
	}
}

// addLines adds up to limit items, one on each line. It says "none" only for a list that is known to be empty.
func (t *table) addLines(label string, items []string, limit int, g gap) {
	lines := slices.Clone(items[:min(len(items), limit)])
	if len(items) > limit {
		lines = append(lines, fmt.Sprintf("and %d more, which --json lists", len(items)-limit))
	}
	switch {
	case g.failure != "" && len(items) > 0:
		t.skip("the rest of "+subjectOf(label), g.failure)
	case g.failure != "":
		t.skip(subjectOf(label), g.failure)
	case g.Incomplete != "":
		lines = append(lines, "may be incomplete: "+g.Incomplete)
	case len(items) == 0:
		lines = []string{"none"}
	}
	for _, line := range lines {
		t.add(label, line)
		label = ""
	}
}

func inOneLine(items []string, limit int) []string {
	if len(items) == 0 {
		return nil
	}
	line := strings.Join(items[:min(len(items), limit)], ", ")
	if len(items) > limit {
		line += fmt.Sprintf(", and %d more", len(items)-limit)
	}
	return []string{line}
}

// named replaces ARNs by names on a terminal. The items must not hold free text.
func (t *table) named(items []string) []string {
	if t.terminal {
		items = slices.Clone(items)
		for i := range items {
			t.names.Replace([][]string{items[i : i+1]}, 0)
		}
	}
	return items
}

// subjects maps a label to its wording in the row "Not checked", if that is not the label in lower case.
var subjects = map[string]string{
	"Can use": "who can use it", "Last used": "last use", "Last rotated": "last rotation", "KMIP objects": "KMIP objects",
	"Loses access": "who loses access", "Loses the old key": "who loses access", "Store the name": "the values that store the name",
	"May gain access": "who gains access",
}

func subjectOf(label string) string {
	if subject, ok := subjects[label]; ok {
		return subject
	}
	return strings.ToLower(label)
}

// skip notes something that was not checked.
func (t *table) skip(subject, reason string) {
	if t.unchecked == nil {
		t.unchecked = map[string][]string{}
	}
	if t.unchecked[reason] == nil {
		t.reasons = append(t.reasons, reason)
	}
	if !slices.Contains(t.unchecked[reason], subject) {
		t.unchecked[reason] = append(t.unchecked[reason], subject)
	}
}

// finish adds the caveats, and returns all rows.
func (t *table) finish() [][]string {
	var groups []string
	for _, reason := range t.reasons {
		groups = append(groups, strings.Join(t.unchecked[reason], ", ")+" ("+reason+")")
	}
	if len(groups) > 0 {
		t.add("Not checked", strings.Join(groups, "; "))
	}
	if len(t.unlisted) > 0 {
		t.add("Not listed", strings.Join(t.unlisted, ", and "))
	}
	return t.rows
}
