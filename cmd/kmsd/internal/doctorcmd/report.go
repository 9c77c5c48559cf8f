package doctorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/node"
	"github.com/kmsd/kmsd/internal/node/doctor"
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
}

// Finding is the result of a check.
type Finding struct {
	// Node is the member's name or ID. It is absent for this machine and for the cluster as a whole.
	Node string `json:"node,omitempty"`
	doctor.Result
}

func (r *Report) add(member string, results ...doctor.Result) {
	for _, result := range results {
		r.Findings = append(r.Findings, Finding{member, result})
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

func (r *Report) print(std *cli.Streams, asJSON bool) error {
	if asJSON {
		return std.JSON(r)
	}
	for _, f := range merged(r.Findings) {
		if err := f.print(std); err != nil {
			return err
		}
	}
	return std.Printf("\n%d ok, %s, %d failed, %d skipped\n", r.OK, node.Counted(r.Warnings, "warning"), r.Failed, r.Skipped)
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

func (f *Finding) print(std *cli.Streams) error {
	text := f.Text
	if f.Node != "" {
		text = f.Node + ": " + text
	}
	if f.Detail != "" {
		text += ": " + f.Detail
	}
	if err := std.Printf("%-8s %-13s %s\n", f.Level, f.Check, text); err != nil || f.Fix == "" {
		return err
	}
	return std.Printf("%22s fix: %s\n", "", f.Fix)
}

// verdict returns the command's error.
func (r *Report) verdict(strict bool) error {
	switch {
	case r.Failed > 0:
		return fmt.Errorf("%s failed", node.Counted(r.Failed, "check"))
	case strict && r.Warnings+r.Skipped > 0:
		return errors.New("not every check has passed")
	}
	return nil
}
