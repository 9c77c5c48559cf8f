package doctorcmd

import (
	"bufio"
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// A screen prints the report for a terminal.
type screen struct {
	width   int
	names   admincmd.NodeNames
	verbose bool
	w       *bufio.Writer // Flush returns its first error
}

// print prints the cause and the next step, then the problems with each fix once, and last the checks that passed.
func (s screen) print(out io.Writer, r *Report) error {
	s.w = bufio.NewWriter(out)
	if r.Next != nil {
		s.printStep(r.Next)
	}
	s.printText("", r.counts())
	findings := merged(r.Findings)
	for _, group := range problemsByFix(findings) {
		for _, f := range group {
			s.printFinding(f)
		}
		group[0].printFix(s.w)
	}
	if passed := passedChecks(findings); len(passed) > 0 && !s.verbose {
		s.printText("ok       ", strings.Join(passed, ", "))
	}
	for _, f := range findings {
		wasAskedFor := s.verbose || f.Check == string(doctor.Restore)
		if f.Level == doctor.OK && wasAskedFor {
			s.printFinding(f)
		}
	}
	return s.w.Flush()
}

func (s screen) printStep(step *Step) {
	s.printText("", "Cause: "+step.Cause)
	for _, note := range step.Notes {
		s.printText("", note)
	}
	var actions strings.Builder
	_ = doctor.PrintActions(&actions, step.Actions...)
	for line := range strings.Lines(actions.String()) {
		if !strings.HasPrefix(line, " ") { // a command keeps its IDs
			line = s.names.Replace(line)
		}
		_, _ = io.WriteString(s.w, line)
	}
	if step.Then != "" {
		s.printText("", step.Then)
	}
	_, _ = io.WriteString(s.w, "\n")
}

func (s screen) printFinding(f Finding) { s.printText(f.columns(), f.describe()) }

// printText prints a label, and wraps a text into the space beside it.
func (s screen) printText(label, text string) {
	for _, line := range cli.Wrap(safetext.Line(s.names.Replace(text)), s.width-len(label)) {
		_ = safetext.Fprintf(s.w, "%s%s\n", label, line)
		label = strings.Repeat(" ", len(label))
	}
}

// problemsByFix groups the findings that share a fix, the most severe first. A finding without a fix to follow is a group of its own.
func problemsByFix(findings []Finding) (groups [][]Finding) {
	problems := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Level == doctor.OK })
	rank := map[string]int{doctor.Failed: -1, doctor.Skipped: 1}
	slices.SortStableFunc(problems, func(a, b Finding) int { return cmp.Compare(rank[a.Level], rank[b.Level]) })
	for _, f := range problems {
		i := slices.IndexFunc(groups, func(group []Finding) bool { return group[0].hasFix() && group[0].Fix == f.Fix })
		if i >= 0 && f.hasFix() {
			groups[i] = append(groups[i], f)
		} else {
			groups = append(groups, []Finding{f})
		}
	}
	return groups
}

// passedChecks returns the checks whose findings are all ok.
func passedChecks(findings []Finding) (checks []string) {
	for _, f := range findings {
		hasProblem := slices.ContainsFunc(findings, func(other Finding) bool { return other.Check == f.Check && other.Level != doctor.OK })
		if !hasProblem && !slices.Contains(checks, f.Check) {
			checks = append(checks, f.Check)
		}
	}
	return checks
}
