package doctorcmd

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// This file has the rules for copies of the state that the cluster's history does not contain. None of
// them restores or wipes: only the comparison can tell which is right, and it prints that step.

const (
	credentialsNote  = "First export an operator's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_CA_BUNDLE with the CA of the cluster that the command calls."
	podLoginNote     = "First log in inside the pod, with kmsd login --profile repair."
	unfenceNote      = "If the take-over was a mistake, run kmsd unfence instead."
	followComparison = "The comparison changes nothing, and prints the step after it."
)

func endpointFlag(p doctor.Peer) string {
	return " --endpoint " + safetext.ShellWord(cmp.Or(p.Endpoint, "URL"))
}

func compareData(m *member, with doctor.Peer) string {
	return m.host.AsOperator("backup compare " + safetext.ShellWord(m.host.Data) + endpointFlag(with))
}

// removePeer removes a member at the admin socket of another, which works with any api.custody.
func removePeer(on, m *member) []doctor.Action {
	return on.run(on.host.AsCustodian("remove-peer " + safetext.ShellWord(m.ID)))
}

func ofCopies() func(doctor.Result) bool {
	return ofOutage(doctor.WarnForkedMember, doctor.WarnForkedNode, doctor.WarnBackupAhead, doctor.WarnEarlierBackup,
		doctor.WarnTwoClusters, doctor.WarnSucceeded, doctor.WarnRival, doctor.WarnFenced, doctor.WarnNoQuorum)
}

// compareNode compares a node's data directory with the cluster of another member.
func compareNode(m *member, with doctor.Peer, cause string) *Step {
	step := &Step{
		ID: "compare", Cause: cause, Notes: []string{"Do not wipe " + m.label() + ".", credentialsNote},
		Actions: m.run(doctor.FixStop, compareData(m, with)), Then: followComparison, explains: ofCopies(),
	}
	if m.inPod() {
		seal := "file:KEY-FILE"
		step.Notes = []string{"Keep the volume of " + m.label() + ". Copy the directory node from it, with a second pod that mounts it."}
		if m.host.SealFile == "" {
			seal = "awskms:KEY-ARN"
		} else {
			step.Notes = append(step.Notes, "Copy the seal's key to a file.")
		}
		step.Actions = m.run("KMSD_SEAL=" + seal + " kmsd backup compare COPY --data COPY --endpoint URL")
	}
	return step
}

// compareBackupOfPod needs no second pod, but a cluster that has a leader.
func compareBackupOfPod(m *member, step *Step) {
	step.Notes = []string{"Keep the volume of " + m.label() + ".", identityNote, credentialsNote}
	step.Actions = m.run(m.host.AsRoot(backUpToWorkstation), "kmsd backup compare BACKUP-FILE --recovery-identity RECOVERY-FILE --endpoint URL")
}

// askThere is for a node whose paths only it knows.
func askThere(m *member, cause string) *Step {
	return &Step{
		ID: "examine", Cause: cause, Notes: []string{"Do not wipe " + m.label() + "."},
		Actions: m.run(m.host.AsRoot("doctor")), Then: "It prints the next step.", explains: ofCopies(),
	}
}

func twoClusters(s *situation) *Step {
	const cause = "Two clusters are running, and each may have writes that the other lacks: "
	if m, found := s.find(doctor.WarnSucceeded.ID); m != nil && answers(s.self) {
		successor := s.member(found.Subject)
		step := compareNode(s.self, successor.Peer, cause+successor.label()+" was recovered into a new one.")
		if s.self.find(doctor.WarnFenced.ID) != nil {
			step.Cause = successor.label() + " has taken over, and " + s.self.label() + " may have writes that it lacks."
			if s.self.inPod() && s.hasLeader {
				compareBackupOfPod(s.self, step)
			}
			step.Notes = append(step.Notes, unfenceNote)
		} else if s.hasLeader {
			step.Notes = append([]string{
				"Keep the cluster that your clients use. If that is this one, skip the step below: stop " + successor.label() +
					" instead, and run the comparison there, with" + endpointFlag(s.leader().Peer) + ".",
				"Otherwise this cluster stops serving. The other accepts credentials that were revoked only here, until the comparison is clean.",
			}, step.Notes...)
		}
		return step
	}
	if m, _ := s.find(doctor.WarnFenced.ID); m != nil && answers(m) {
		step := compareNode(m, doctor.Peer{Endpoint: "NEW-CLUSTER-URL"}, "A recovered node has taken over, and "+m.label()+" may have writes that it lacks.")
		step.Notes = append(step.Notes, unfenceNote)
		return step
	}
	if m, found := s.find(doctor.WarnRival.ID); m != nil && answers(m) {
		step := compareNode(m, doctor.Peer{Endpoint: "OTHER-CLUSTER-URL"}, cause+found.Subject+" was recovered too.")
		step.Notes = append([]string{"Choose one, and send all clients to it. To keep this one, run kmsd doctor on " + found.Subject + " instead."}, step.Notes...)
		return step
	}
	if m, found := s.find(doctor.WarnTwoClusters.ID); m != nil {
		former := s.member(found.Subject)
		return askThere(former, cause+"the former member "+former.label()+" is back after a recovery.")
	}
	return nil
}

// copyIsAhead prefers a member to a backup, because it usually has the later writes.
func copyIsAhead(s *situation) *Step {
	for _, m := range s.members {
		if !isAhead(s, m) {
			continue
		}
		cause := m.label() + " has writes that the cluster lacks, as after the other nodes' disks were restored. " +
			"The cluster may have new writes too, and may accept credentials that were revoked only on " + m.label() + "."
		switch {
		case isReplaced(m), isSilent(m) && s.nodesGone:
			continue
		case !answers(m):
			step := askThere(m, cause)
			step.Then += " Only if its data is lost for good, stop it and run kmsd doctor --gone nodes here."
			return step
		case m.inPod():
			return &Step{
				ID: "rejoin-pod", Cause: cause, Actions: removePeer(s.leader(), m), explains: ofCopies(),
				Notes: []string{"Keep its volume. Once it is removed, the pod sets its data aside for the comparison, and joins again."},
			}
		}
		return compareNode(m, s.leader().Peer, cause)
	}
	return cmp.Or(strangerIsAhead(s), backupIsAhead(s))
}

// strangerIsAhead is for a node that joined in the lost history, so that the cluster knows only its ID.
func strangerIsAhead(s *situation) *Step {
	for _, f := range s.findings {
		isSubject := func(m *member) bool { return m.ID == f.Subject }
		if f.Kind != doctor.WarnForkedMember.ID || slices.ContainsFunc(s.members, isSubject) {
			continue
		}
		step := askThere(s.member(f.Subject), "The node "+f.Subject+" joined in a history that this cluster has lost, as after a disk was restored. "+
			"It has writes that the cluster lacks, and the cluster may accept credentials that were revoked there.")
		step.Notes = append(step.Notes, "This warning ends when that node stops, even if its writes are still missing here.")
		return step
	}
	return nil
}

// isAhead reports whether a member that has a leader has found the fork.
func isAhead(s *situation, m *member) bool {
	isReport := func(f Finding) bool { return f.Kind == doctor.WarnForkedMember.ID && f.Subject == m.ID }
	return m != s.leader() && slices.ContainsFunc(s.findings, isReport)
}

func backupIsAhead(s *situation) *Step {
	m, found := s.find(doctor.WarnBackupAhead.ID)
	if m == nil {
		m, found = s.find(doctor.WarnEarlierBackup.ID)
	}
	if m == nil || found.Subject == "" {
		return nil
	}
	file := safetext.ShellWord(found.Subject)
	inBucket := strings.HasPrefix(found.Subject, awss3.Scheme)
	step := &Step{
		ID: "compare", Cause: "A backup has writes that the cluster lacks, so it may accept revoked credentials. The cluster may have new writes too.",
		Notes:   []string{"If the file is unreadable, or you have left its writes behind on purpose, move it out of backup.dir instead."},
		Actions: m.run(m.host.AsRoot("backup compare " + file)), Then: followComparison, explains: ofKinds(doctor.WarnBackupAhead, doctor.WarnEarlierBackup),
	}
	if dropper, _ := s.find(doctor.WarnDroppedWrites.ID); dropper != nil && found.Kind == doctor.WarnEarlierBackup.ID {
		step.ID = "set-aside"
		step.Cause = "A backup has writes that the recovery of " + dropper.label() + " has dropped on purpose."
		step.Notes = nil
		step.Then = ""
		step.Actions = m.run(doctor.SetAside(found.Subject)...)
		if m.inPod() && !inBucket { // the image has no mv
			step.Actions = []doctor.Action{{On: "a machine that mounts the backups' volume", Commands: []string{"mv " + file + " OTHER-DIRECTORY"}}}
		}
		return step
	}
	if inBucket {
		name, leader := safetext.ShellWord(path.Base(found.Subject)), s.leader().Peer
		if m.inPod() { // a pod's endpoint does not work on a workstation
			leader.Endpoint = ""
		}
		step.Notes = append(step.Notes, identityNote, "Once the comparison is clean, move the object out of backup.dir.")
		step.Actions = []doctor.Action{{On: "your workstation", Commands: []string{
			"aws s3 cp " + file + " " + name + " --profile STORE-PROFILE --endpoint-url STORE-URL",
			"kmsd backup compare " + name + " --recovery-identity RECOVERY-FILE" + endpointFlag(leader),
		}}}
	}
	return step
}

// keptCopyIsAhead does not apply to the copy that kmsd recover --stop-before leaves, which has another kind.
func keptCopyIsAhead(s *situation) *Step {
	m, found := s.find(doctor.WarnCopyAhead.ID)
	if m == nil || found.Subject == "" || !s.hasLeader {
		return nil
	}
	note, args := credentialsNote, "backup compare "+safetext.ShellWord(found.Subject)
	if m.inPod() {
		note = podLoginNote
		args += " --profile repair"
	}
	return &Step{
		ID: "compare", Cause: m.label() + " has set aside a copy of the state that may have writes which the cluster lacks.",
		Notes: []string{note}, Actions: m.run(m.host.AsOperator(args)), Then: followComparison, explains: ofKinds(doctor.WarnCopyAhead),
	}
}
