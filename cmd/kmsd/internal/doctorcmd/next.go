package doctorcmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/server/doctor"
)

// A Step is the cause of the most urgent problem, and what to do about it.
type Step struct {
	// ID names the remedy, such as start, compare or resume.
	ID    string `json:"id"`
	Cause string `json:"cause"`
	// Notes are what the operator must know before the actions.
	Notes   []string        `json:"notes,omitempty"`
	Actions []doctor.Action `json:"actions"`
	// Then says how to continue.
	Then string `json:"then"`

	// explains reports whether a finding is a symptom of the cause.
	explains func(doctor.Result) bool
}

// fitDev drops the repairs that would stop a node. All nodes of kmsd dev are in one process, which may hold the only copy of the keys.
func (s *Step) fitDev() {
	if s.ID == "resume" {
		return
	}
	s.Notes = []string{"This cluster is kmsd dev, which cannot restart or repair single nodes. Restarting it starts them all, " +
		"but deletes the keys unless it runs with --data."}
	s.Actions = []doctor.Action{}
	s.Then = ""
}

const runAgain = "Then run kmsd doctor again."

// rules are in the order of urgency. Each returns nil if it does not apply.
var rules = []func(*situation) *Step{
	sealDoesNotOpen, noNode, nodeIsStopped, twoClusters, noLeader, copyIsAhead, addressIsShared, memberCannotFollow,
	otherFailure, keptCopyIsAhead, paused, twoVoters,
}

// nextStep returns nil if nothing is urgent. It is a pure function.
func nextStep(s *situation) *Step {
	for _, rule := range rules {
		if step := rule(s); step != nil {
			step.Then = cmp.Or(step.Then, runAgain)
			return step
		}
	}
	return nil
}

// ofKinds matches the results of some kinds of warnings.
func ofKinds(kinds ...*doctor.Kind) func(doctor.Result) bool {
	return func(r doctor.Result) bool {
		return slices.ContainsFunc(kinds, func(k *doctor.Kind) bool { return k.ID == r.Kind })
	}
}

// ofOutage is like ofKinds, but also matches what always follows when a member does not take part.
func ofOutage(kinds ...*doctor.Kind) func(doctor.Result) bool {
	hasKind := ofKinds(append(kinds, doctor.WarnStateLost, doctor.WarnStalled, doctor.WarnTooStale)...)
	return func(r doctor.Result) bool {
		switch doctor.Check(r.Check) {
		case doctor.Cluster, doctor.Ports:
			return !hasOwnFix(r)
		case doctor.Certificates:
			return r.Kind == doctor.KindNotIssued
		case doctor.Node:
			return r.Kind == "" || hasKind(r)
		}
		return hasKind(r) || (r.Level == doctor.Skipped && r.Check != string(doctor.Restore))
	}
}

// hasOwnFix matches the failures of ports and links that no member's absence explains.
func hasOwnFix(r doctor.Result) bool {
	isOfPort := r.Check == string(doctor.Ports) && r.Level == doctor.Failed && r.Kind == ""
	return isOfPort || r.Kind == doctor.KindBlocked
}

// starved explains failures by a lack of CPU time, which makes disks and connections appear to fail.
func starved(s *situation) *Step {
	m, found := s.find(doctor.KindStarved)
	if m == nil {
		return nil
	}
	command := found.Fix
	if m.inPod() {
		command = "kubectl top pods"
	}
	isOutage := ofOutage(doctor.WarnWritesStalled, doctor.WarnWritesHung)
	return &Step{
		ID: "free-cpu", Cause: m.label() + " gets too little CPU time.",
		Notes:   []string{"Stop what competes with it, or raise its CPU limit. The cluster then recovers automatically."},
		Actions: m.run(command),
		explains: func(r doctor.Result) bool {
			return isOutage(r) || hasOwnFix(r) || r.Kind == doctor.KindStarved || r.Check == string(doctor.DiskSync)
		},
	}
}

// otherFailure advises the fix of a failure that no other rule explains. It prefers a specific one to
// those of the cluster or the node as a whole, which are usually its symptoms.
func otherFailure(s *situation) *Step {
	failures := slices.DeleteFunc(slices.Clone(s.findings), func(f Finding) bool {
		return f.Level != doctor.Failed || f.Kind == doctor.WarnClockJump.ID
	})
	if len(failures) == 0 {
		return nil
	}
	if step := starved(s); step != nil {
		failures = slices.DeleteFunc(failures, func(f Finding) bool { return step.explains(f.Result) })
		if len(failures) == 0 {
			return step
		}
	}
	isSpecific := func(f Finding) bool { return !isGeneral(f.Result) && f.Kind != doctor.KindUnreachable }
	cause := failures[max(0, slices.IndexFunc(failures, isSpecific))]
	on := &member{Name: cmp.Or(cause.Node, doctor.Here), host: s.self.host}
	return &Step{
		ID: "fix", Cause: "On " + on.label() + ", " + cause.Text + ".", Actions: on.run(on.host.Fit(cause.Fix)),
		explains: func(r doctor.Result) bool { return r.Level == doctor.Failed && (r == cause.Result || isGeneral(r)) },
	}
}

func isGeneral(r doctor.Result) bool {
	isOfWhole := r.Check == string(doctor.Cluster) || r.Check == string(doctor.Node)
	return (isOfWhole && r.Kind == "") || r.Kind == doctor.KindNotIssued
}

func paused(s *situation) *Step {
	if s.suspended == nil || !s.hasLeader {
		return nil
	}
	step := &Step{
		ID: "resume", Cause: "Deletion, expiration and rotation are paused after a restore or a recovery.",
		Actions: s.self.run(s.self.host.AsNode("resume")), explains: ofKinds(doctor.WarnPaused, doctor.WarnClockJump),
	}
	if s.suspended.ClockJump {
		step.Cause = "Deletion, expiration and rotation are paused, because the clocks have jumped ahead or the cluster was stopped for more than a day."
		step.Notes = []string{"The clocks show " + s.suspended.ClockTime.UTC().Format(time.RFC3339) + ". If that is wrong, correct them instead."}
	}
	overdue := overdueDeletions(s)
	if len(overdue) == 0 {
		step.Notes = append(step.Notes, "No deletion is overdue.")
		return step
	}
	step.Notes = append(step.Notes, "RESUMING CARRIES OUT THESE OVERDUE DELETIONS. To keep a key or secret, first run kmsd key undelete or kmsd secret undelete:")
	step.Notes = append(step.Notes, overdue...)
	return step
}

func overdueDeletions(s *situation) (lines []string) {
	add := func(task, what string) {
		if task != "RotateKey" && task != "RotateSecret" {
			lines = append(lines, "  "+task+" "+what)
		}
	}
	for _, key := range s.suspended.Overdue {
		add(key.Event, key.Key)
	}
	for _, value := range s.suspended.OverdueValues {
		add(value.Action, value.ARN)
	}
	for _, task := range slices.Sorted(maps.Keys(s.suspended.Omitted)) {
		add(task, fmt.Sprintf("and %d more", s.suspended.Omitted[task]))
	}
	return lines
}
