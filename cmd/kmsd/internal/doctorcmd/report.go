package doctorcmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// Report is the output of "kmsd doctor".
type Report struct {
	Findings []Finding `json:"findings"`
	// These count the findings by level.
	OK       int `json:"ok"`
	Warnings int `json:"warnings"`
	Failed   int `json:"failed"`
	Skipped  int `json:"skipped"`
	// Restore is absent unless a backup was restored.
	Restore *Restored `json:"restore,omitempty"`
	// Next is absent if nothing is urgent.
	Next *Step `json:"next,omitempty"`
}

// Finding is the result of a check.
type Finding struct {
	// Node is the member's name or ID. It is absent for this machine and for the cluster as a whole.
	Node string `json:"node,omitempty"`
	doctor.Result
	// Symptom is set if the cause in Next explains the finding. Its own fix should then not be followed.
	Symptom bool `json:"symptom,omitempty"`
}

func (r *Report) add(member string, results ...doctor.Result) {
	for _, result := range results {
		r.Findings = append(r.Findings, Finding{Node: member, Result: result})
	}
}

// finish sorts and counts the findings. Unknown checks of later releases come last, and unknown levels
// count as warnings.
func (r *Report) finish() {
	rank := func(f Finding) uint { return uint(slices.Index(doctor.Checks, doctor.Check(f.Check))) }
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Node, b.Node)) })
	for _, f := range r.Findings {
		switch f.Level {
		case doctor.OK:
			r.OK++
		case doctor.Failed:
			r.Failed++
		case doctor.Skipped:
			r.Skipped++
		default:
			r.Warnings++
		}
	}
}

// conclude chooses the next step, and adapts this command's own fixes to the installation.
func (r *Report) conclude(s *situation) {
	r.Next = nextStep(s)
	if r.Next != nil && s.self.host.Runs == doctor.InDev {
		r.Next.fitDev()
	}
	for i := range r.Findings {
		f := &r.Findings[i]
		f.Symptom = r.Next != nil && f.Level != doctor.OK && r.Next.explains(f.Result)
		if f.Fix == doctor.FixStart && s.state == stateNotServing {
			f.Fix = doctor.RunHere + "  # once the node serves"
		}
		if f.Node == "" || s.self.host.Runs != doctor.InService {
			f.Fix = s.self.host.Fit(f.Fix)
		}
	}
}

// print prints every finding, and then the next step.
func (r *Report) print(out io.Writer) error {
	w := bufio.NewWriter(out) // Flush returns its first error
	printf := func(format string, args ...any) { _ = safetext.Fprintf(w, format, args...) }
	var symptoms []Finding
	for _, f := range merged(r.Findings) {
		if f.Symptom {
			symptoms = append(symptoms, f)
			continue
		}
		printf("%s%s\n", f.columns(), f.describe())
		f.printFix(w)
	}
	printf("\n%s\n", r.counts())
	if r.Next == nil {
		return w.Flush()
	}
	printf("\nCause: %s\n", r.Next.Cause)
	for _, f := range symptoms {
		printf("%s%s\n", f.columns(), f.describe())
	}
	printf("\n")
	for _, note := range r.Next.Notes {
		printf("%s\n", note)
	}
	_ = doctor.PrintActions(w, r.Next.Actions...)
	printf("%s\n", r.Next.Then)
	return w.Flush()
}

func (r *Report) counts() string {
	return fmt.Sprintf("%d ok, %s, %d failed, %d skipped", r.OK, plural.Counted(r.Warnings, "warning"), r.Failed, r.Skipped)
}

// merged combines the findings that several members have in common.
func merged(findings []Finding) (out []Finding) {
	at := map[doctor.Result]int{}
	for _, f := range findings {
		if i, seen := at[f.Result]; seen && out[i].Node != "" {
			out[i].Node += ", " + f.Node
			continue
		}
		at[f.Result] = len(out)
		out = append(out, f)
	}
	return out
}

// columns returns the start of a finding's line.
func (f *Finding) columns() string { return fmt.Sprintf("%-8s %-13s ", f.Level, f.Check) }

// hasFix reports whether the finding has a fix that the operator should follow.
func (f *Finding) hasFix() bool { return f.Fix != "" && f.Fix != doctor.NoFix && !f.Symptom }

func (f *Finding) printFix(w *bufio.Writer) {
	if f.hasFix() {
		_ = doctor.PrintFix(w, 23, f.Fix) // Flush returns the error
	}
}

func (f *Finding) describe() string {
	text := f.Text
	if strings.HasPrefix(f.Detail, f.Text) {
		text = f.Detail
	} else if f.Detail != "" {
		text += ": " + f.Detail
	}
	if f.Node != "" {
		text = f.Node + ": " + text
	}
	return text
}

// verdict returns the command's error.
func (r *Report) verdict(strict bool) error {
	switch {
	case r.Failed > 0:
		return fmt.Errorf("%s failed", plural.Counted(r.Failed, "check"))
	case strict && r.Warnings+r.Skipped > 0:
		return errors.New("not every check has passed")
	}
	return nil
}
