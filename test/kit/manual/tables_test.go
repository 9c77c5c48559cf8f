package manual_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// cellReference matches the usual ways in which a table cell refers to another one.
var cellReference = regexp.MustCompile(`(?i)` + strings.Join([]string{
	`\|[ *_]*(does )?the same\b`,
	`\|[ *_]*same *([|.,;]|as\b)`,
	`\bthe same[ .]*\|`,
	`\b(likewise|ditto)\b`,
	`\b(as|see|row) (above|below)\b`,
	`\bas in the \w+ (row|column)\b`,
}, "|"))

// A cell that refers to its neighbor changes its meaning when someone inserts a row.
func TestTableCellsStandAlone(t *testing.T) {
	t.Parallel()
	rows := 0
	for _, file := range files(t, manual.Path(t, ".")) {
		if !strings.HasSuffix(file, ".md") {
			continue
		}
		for i, line := range strings.Split(manual.Read(t, file), "\n") {
			if !strings.HasPrefix(strings.TrimSpace(line), "|") {
				continue
			}
			rows++
			if words := cellReference.FindString(line); words != "" {
				t.Errorf("%s:%d: a table cell says %q: spell out what it means", file, i+1, strings.Trim(words, "| "))
			}
		}
	}
	if rows < 1000 {
		t.Errorf("found %d rows, want those of the whole manual", rows)
	}
}

func TestCellReferencesAreRecognized(t *testing.T) {
	t.Parallel()
	for cell, want := range map[string]bool{
		"The same.": true, "the same, but later": true, "does the same, because": true, "same": true, "It does the same.": true,
		"Same as above.": true, "As above, but": true, "likewise": true, "Ditto": true, "else as in the first row": true,
		"Same account": false, "It must be the same in all pods.": false, "writes above 8 KiB": false, "as in CloudTrail": false,
	} {
		if got := cellReference.MatchString("| a | " + cell + " |"); got != want {
			t.Errorf("%q: got %v, want %v", cell, got, want)
		}
	}
}
