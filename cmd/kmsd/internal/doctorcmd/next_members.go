package doctorcmd

import (
	"cmp"

	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// This file has the rules for members that do not take part while the cluster has a leader.

const movedNote = "If that member is on another machine, correct its cluster.advertise instead."

// addressIsShared applies on a node that advertises another member's address. Everywhere else, it looks replaced.
func addressIsShared(s *situation) *Step {
	owners := s.where(func(m *member) bool { return m != s.self && answers(m) && m.Address == s.self.Address })
	if len(owners) == 0 || s.self.Address == "" {
		return nil
	}
	isOutage := ofOutage()
	return &Step{
		ID: "fix", Cause: s.self.label() + " advertises " + s.self.Address + ", which is the address of " + labels(owners) + ".",
		Notes:    []string{"Correct cluster.advertise."},
		Actions:  s.self.run(s.self.host.Fit(doctor.FixSettings)),
		explains: func(r doctor.Result) bool { return isOutage(r) || r.Kind == doctor.KindBlocked },
	}
}

func memberCannotFollow(s *situation) *Step {
	if out := s.where(refuses); len(out) > 0 {
		return askThere(out[0], out[0].label()+" runs, but it and the cluster do not accept each other's certificates. It may have the newer data.")
	}
	if replaced := s.where(isReplaced); len(replaced) > 0 {
		cause := "Another node answers at the address of the member " + replaced[0].label() + ", as after its disk was replaced."
		step := removeMember(s, replaced[0], cause, movedNote)
		if isAhead(s, replaced[0]) {
			step.Notes = append(step.Notes, "That member had writes that the cluster lacks. If its disk still exists, compare it with kmsd backup compare.")
		}
		return step
	}
	silent := s.where(isSilent)
	switch {
	case len(silent) == 0:
		return nil
	case !s.nodesGone:
		return startSilent(s, "There is no answer from "+labels(silent)+".")
	}
	return removeMember(s, silent[0], silent[0].label()+" is lost, and is still a member.", "Add a new node afterward.")
}

func removeMember(s *situation, m *member, cause, note string) *Step {
	return &Step{
		ID: "remove", Cause: cause, Notes: []string{note},
		Actions: removePeer(s.self, m), explains: ofOutage(doctor.WarnForkedMember),
	}
}

// twoVoters finishes the replacement of a node. Unlike a single voter, two are never intended.
func twoVoters(s *situation) *Step {
	var voters, candidates []admin.Member
	for _, m := range s.listed {
		if m.Role == admin.RoleLeader || m.Role == admin.RoleVoter {
			voters = append(voters, m)
		} else if !m.NonVoter {
			candidates = append(candidates, m)
		}
	}
	if len(voters) != 2 {
		return nil
	}
	step := &Step{
		ID: "add-node", Cause: "The cluster has two voters, and stops if either fails.",
		explains: func(r doctor.Result) bool { return r.Kind == doctor.WarnFewVoters.ID || r.Fix == doctor.FixAddNode },
	}
	switch {
	case len(candidates) > 0:
		step.ID = "wait"
		step.Notes = []string{cmp.Or(candidates[0].Name, candidates[0].Address) + " becomes the third once it has been caught up for ten seconds."}
		step.Actions = s.self.run(s.self.host.AsNode("members"))
	case s.self.inPod():
		step.Notes = []string{"The missing pod joins when it starts."}
		step.Actions = s.self.run(showPods)
	default:
		join := doctor.Host{}.Join(cmp.Or(s.leader().Address, "MEMBER:9500"))
		step.Notes = []string{"Give kmsd setup the same flags as on the other nodes, and add the node to the load balancer."}
		step.Actions = append(s.self.run(s.self.host.Invite()), doctor.Action{On: "the new machine", Commands: []string{join}})
	}
	return step
}
