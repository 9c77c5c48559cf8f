package doctorcmd

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// This file has the rules for a cluster without a leader.

const (
	// switchOffNote begins the steps that keep the API CA, because clients then trust the old nodes too.
	switchOffNote = "First switch the lost nodes off, and remove them from the load balancer and from the DNS names that clients use."
	takeOverNote  = "After a compromise or in a drill, omit --take-over. Sessions then end, and clients need the new API CA, which kmsd ca prints."
	addNodesNote  = "Add nodes to the cluster and to the load balancer until there are three."
)

func mayBeStopped(m *member) bool { return m.link == doctor.KindUnreachable }
func isReplaced(m *member) bool   { return m.link == doctor.KindReplaced }
func isSilent(m *member) bool     { return mayBeStopped(m) || isReplaced(m) }
func refuses(m *member) bool      { return m.link == doctor.KindRefused }
func answers(m *member) bool      { return m.facts != nil }
func lostState(m *member) bool    { return answers(m) && m.facts.LostState }
func isForked(m *member) bool     { return m.find(doctor.WarnForkedNode.ID) != nil }

// mayVote also holds for a member that is slow.
func mayVote(m *member) bool { return !isSilent(m) && !lostState(m) }

// noLeader advises a recovery only if the cluster cannot elect a leader, and all surviving disks are known.
func noLeader(s *situation) *Step {
	if s.state != stateRunning || s.hasLeader || len(s.members) == 0 {
		return nil
	}
	silent, running := s.where(isSilent), s.where(answers)
	allKnown := len(silent)+len(running) == len(s.members)
	allForked := len(running) > 1 && len(s.where(isForked)) == len(running)
	canTrustDisk := len(s.where(lostState)) > 0 && !slices.ContainsFunc(silent, s.votes) && !s.self.inPod()
	switch {
	case s.isQuorum(refuses) && answers(s.self) && !s.self.facts.Starting:
		others := s.where(refuses)
		return compareNode(s.self, others[0].Peer, labels(others)+" run, but they and "+s.self.label()+
			" do not accept each other's certificates, as after disks were restored. It is not known which side is newer.")
	case len(silent) > 0 && !s.nodesGone:
		return startSilent(s, "There is no leader, and no answer from "+labels(silent)+".")
	case !allKnown && s.nodesGone && !s.isQuorum(mayVote):
		return chooseByHand(s)
	case !allKnown, s.isQuorum(mayVote) && !allForked:
		return awaitLeader(s)
	case canTrustDisk && !allForked:
		return trustDisk(s.where(lostState))
	}
	return recoverNewest(running)
}

func startSilent(s *situation, cause string) *Step {
	if step := starved(s); step != nil {
		return step
	}
	step := &Step{
		ID: "start", Cause: cause, Actions: startMembers(s.where(mayBeStopped)), explains: ofOutage(),
		Notes: []string{"If a node does not start, run kmsd doctor there. If it runs, check the firewall for its cluster port, and set cluster.peers if addresses have changed."},
		Then:  runAgain + " Only if the data of " + labels(s.where(isSilent)) + " is lost for good, run kmsd doctor --gone nodes on " + s.self.label() + ".",
	}
	if len(step.Actions) == 0 {
		step.ID = "examine"
		step.Notes = nil
		step.Actions = s.self.run(s.self.host.AsNode("members"))
	}
	if replaced := s.where(isReplaced); len(replaced) > 0 {
		step.Notes = append(step.Notes, "Another node answers at the address of "+labels(replaced)+". "+movedNote)
	}
	return step
}

func awaitLeader(s *situation) *Step {
	if step := starved(s); step != nil {
		return step
	}
	isCause := func(f Finding) bool {
		return f.Level == doctor.Failed && !ofOutage(doctor.WarnForkedNode, doctor.WarnForkedMember)(f.Result)
	}
	if slices.ContainsFunc(s.findings, isCause) {
		return otherFailure(s)
	}
	return &Step{
		ID: "wait", Cause: "There is no leader, but members may still be starting, electing one or overloaded.",
		Notes:   []string{"Wait half a minute. If that does not help, read the log, and run kmsd doctor on the other members."},
		Actions: s.self.run(s.self.host.Fit(doctor.ShowLog)), explains: ofOutage(doctor.WarnForkedNode, doctor.WarnForkedMember),
	}
}

// chooseByHand is for survivors that ran no checks, for example because they refuse this node's certificate.
func chooseByHand(s *situation) *Step {
	unknown := s.where(func(m *member) bool { return !answers(m) && !isSilent(m) })
	step := askThere(unknown[0], "The remaining nodes can never elect a leader, and it is not known what the disk of "+labels(unknown)+" has.")
	step.Then = "If that names no node either, stop them all, run kmsd recover on each, and answer no. " +
		"Recover the one with the highest term, and then the highest log entry, with --take-over. " +
		switchOffNote + " " + takeOverNote + " Compare the others afterward."
	return step
}

// trustDisk begins with the latest log, as the command requires.
func trustDisk(lost []*member) *Step {
	m := slices.MaxFunc(lost, func(a, b *member) int { return slices.Compare(a.facts.LostLog[:], b.facts.LostLog[:]) })
	return &Step{
		ID: "trust-disk", Cause: "There is no leader, because Raft state was lost on " + labels(lost) + ", as after disks were restored or their syncs failed.",
		Notes: []string{
			"If syncs have failed, repair the storage first.",
			"Keep the other nodes running. The one with the latest log will lead, so only writes that no disk has are lost.",
		},
		Actions: m.run(doctor.FixStop, m.host.AsRoot("recover --trust-disk"), startNode), explains: ofOutage(),
	}
}

// recoverNewest chooses the survivor whose history contains all others'. If none does, the comparisons
// that follow the recovery bring back the others' writes. They need a running cluster.
func recoverNewest(survivors []*member) *Step {
	containsAll := func(m *member) bool {
		return !slices.ContainsFunc(survivors, func(other *member) bool { return other != m && !m.facts.Contains(other.facts) })
	}
	candidates := slices.DeleteFunc(slices.Clone(survivors), func(m *member) bool { return !containsAll(m) })
	isNewest := len(candidates) > 0
	if !isNewest {
		candidates = survivors
	}
	chosen := slices.MaxFunc(candidates, byFitness)
	others := slices.DeleteFunc(slices.Clone(survivors), func(m *member) bool { return m == chosen })
	step := recoverFrom(chosen, others, "The remaining nodes can never elect a leader.")
	switch {
	case !isNewest:
		step.Notes = append(step.Notes, "No node's history is known to contain the others', so each may have the only copy of a key. Wipe none before its comparison is clean.")
	case len(others) > 0:
		step.Notes = append(step.Notes, fmt.Sprintf("%s is the newest node: its history, up to entry %d, contains that of %s.", chosen.label(), chosen.facts.Position().Index, labels(others)))
	}
	if backup := chosen.facts.BackupAhead; backup != "" {
		step.Notes = append(step.Notes, "The backup "+backup+" has writes that "+chosen.label()+" lacks, perhaps revocations. "+
			"Keep clients away until they are back: once the node runs, kmsd doctor prints how.")
	}
	return step
}

// byFitness prefers intact files, and then the longer log, which leaves less to bring back.
func byFitness(a, b *member) int {
	switch {
	case lostState(a) == lostState(b):
		return cmp.Compare(a.facts.Position().Index, b.facts.Position().Index)
	case lostState(a):
		return -1
	}
	return 1
}

func recoverFrom(m *member, others []*member, cause string) *Step {
	step := &Step{
		ID: "recover", Cause: cause, explains: ofOutage(doctor.WarnForkedNode, doctor.WarnForkedMember),
		Notes: []string{switchOffNote, takeOverNote, "Writes that only the lost nodes had are lost."},
	}
	if m.inPod() {
		step.Actions = m.run(
			`kubectl patch configmap RELEASE-cluster -p '{"data":{"paused":"true"}}'`,
			"kubectl delete pods -l app.kubernetes.io/instance=RELEASE",
			"until "+m.host.Fit(doctor.ShowLog)+" | grep paused; do sleep 1; done",
			m.host.AsNode("kubernetes recover --take-over"))
		return step
	}
	for _, other := range others {
		step.Actions = append(step.Actions, other.run(doctor.FixStop)...)
	}
	commands := []string{doctor.FixStop}
	if move := moveEarlierRecovery(m); move != "" {
		commands = append(commands, move)
		step.Notes = append(step.Notes, "The state from before an earlier recovery is moved beside the data directory. "+
			"Choose another place if that disk has the seal. Compare the state with kmsd backup compare before you delete it.")
	}
	commands = append(commands, m.host.AsRoot("recover --take-over"), doctor.FixStart)
	step.Actions = append(step.Actions, m.run(commands...)...)
	step.Notes = append(step.Notes, addNodesNote)
	for _, other := range others {
		step.Actions = append(step.Actions, other.run(compareData(other, m.Peer))...)
	}
	if len(others) > 0 {
		step.Notes = append(step.Notes, credentialsNote)
		step.Then = followComparison
	}
	return step
}

// moveEarlierRecovery returns the command that makes room for a second recovery, or "". Each
// recovery gives the node another ID.
func moveEarlierRecovery(m *member) string {
	for _, r := range m.results {
		if path.Base(r.Subject) == "before-recovery" {
			aside := path.Dir(r.Subject) + "-before-" + m.ID
			return "sudo mv " + safetext.ShellWord(r.Subject) + " " + safetext.ShellWord(aside)
		}
	}
	return ""
}
