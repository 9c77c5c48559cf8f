package doctorcmd

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// This file has the rules for a machine whose node cannot or does not run.

const (
	// startNode does not wait, because the service counts as started only once the cluster has a leader.
	startNode = "sudo systemctl start --no-block kmsd"
	showPods  = "kubectl get pods --output wide"

	identityNote = "RECOVERY-FILE is a file with the recovery identity. Delete it afterward."
)

func sealDoesNotOpen(s *situation) *Step {
	m, _ := s.find(doctor.WarnSealFails.ID)
	if m == nil {
		return nil
	}
	step := &Step{Cause: "The seal does not open the node on " + m.label() + ".", explains: isSealFailure}
	if s.state == stateRunning {
		step.Cause += " Do not restart it."
	} else {
		step.explains = ofOutage(doctor.WarnSealFails)
	}
	if s.sealGone {
		step.ID = "replace-seal"
		replaceSeal(s, m, step)
		return step
	}
	step.ID = "restore-seal"
	step.Notes = []string{"Bring the seal back: mount its medium, make its KMS key usable again, or repair the connection to its KMS or HSM."}
	step.Actions = m.run(m.host.AsRoot("config check"))
	step.Then = runAgain + " Only if the seal is lost for good, add --gone seal."
	if m.inPod() {
		restorePodSeal(s, m, step)
	}
	return step
}

func isSealFailure(r doctor.Result) bool {
	return r.Kind == doctor.WarnSealAtRisk.ID || (r.Check == string(doctor.Seal) && r.Level == doctor.Failed)
}

func replaceSeal(s *situation, m *member, step *Step) {
	change := "seal change --to file:" + safetext.ShellWord(cmp.Or(m.host.SealFile, "NEW-KEY-FILE"))
	var afterward []string
	if m.host.SealFile == "" {
		afterward = []string{m.host.Fit(doctor.EditSettings)}
		step.Notes = []string{"Put the setting that the change prints into the node's configuration."}
	}
	hasSpare := m == s.self && cluster.SealCount(m.host.Data) > 1
	if hasSpare && !m.inPod() && m.host.TPMFile == "" {
		change += " --to SPARE-SEAL"
		step.Notes = append(step.Notes, "SPARE-SEAL is the spare that the node should have, such as file:PATH. To have none, write --no-spare instead of that --to.")
	}
	switch {
	case m.inPod():
		replacePodSeal(s, m, step)
	case m.host.TPMFile != "":
		step.Notes = []string{"The command asks for the spare passphrase. If that is lost too, add --from-backup and --recovery-identity."}
		step.Actions = m.run(m.host.AsRoot("setup --reseal"))
	case s.state == stateRunning:
		step.Actions = m.run(append([]string{m.host.AsRoot(change)}, afterward...)...)
	default:
		step.Notes = append(step.Notes, "Only the root key is taken from the backup: the node keeps its data. "+identityNote)
		step.Actions = m.run(slices.Concat([]string{doctor.FixStop, m.host.AsRoot(change + fromBackup(s))}, afterward, []string{startNode})...)
	}
}

func fromBackup(s *situation) string {
	return " --from-backup " + safetext.ShellWord(cmp.Or(s.backupDir, "BACKUP")) + " --recovery-identity RECOVERY-FILE"
}

// noNode never founds a cluster unless the operator says so, because the other nodes may be running.
func noNode(s *situation) *Step {
	hadCluster := s.backupDir != "" || s.nodesGone || s.allGone
	switch {
	case s.state != stateEmptied && (s.state != stateEmpty || !hadCluster):
		return nil
	case s.allGone && s.contact.Address == "":
		return moveStrayFirst(s, restoreCluster(s))
	}
	m := s.self
	invite := doctor.Action{On: cmp.Or(s.contact.Address, "a node that serves"), Commands: []string{doctor.Host{}.Invite()}}
	step := &Step{
		ID: "join", Cause: "This machine has no node, but a cluster has existed.",
		Notes: []string{
			"If its disk is only not mounted, mount it instead.",
			"If another machine still has its node, follow kmsd doctor there until it serves. Then join it.",
			"On a machine without a configuration, add the other nodes' flags to kmsd setup, such as --api-name.",
		},
		Actions:  append([]doctor.Action{invite}, m.run(m.host.Join(cmp.Or(s.contact.Address, "MEMBER:9500")))...),
		explains: ofOutage(), Then: runAgain + " Only if no machine has a node any more, add --gone all.",
	}
	if m.inPod() {
		step.Actions = m.run(showPods)
	} else if s.contact.Address == "" {
		step.Notes = append(step.Notes, "MEMBER:9500 stands for that node's cluster address, which kmsd members lists there.")
	}
	return moveStrayFirst(s, step)
}

func restoreCluster(s *situation) *Step {
	m := s.self
	step := &Step{ID: "restore-cluster", Cause: "All nodes are lost, so only the backups have the keys.", explains: ofOutage()}
	formerID := machine.ClusterIDFile(cmp.Or(m.host.Config, doctor.DefaultConfig))
	step.Actions = m.run("sudo rm -f "+safetext.ShellWord(formerID), m.host.AsRoot("setup --init --keep-api-ca"+fromBackup(s)))
	choice := "If the machines do not share backup.dir, first copy the others' backups here: the newest can be on any of them. " +
		"If the command lists several, as after an earlier recovery, name the newest of the cluster that clients used last."
	settings := "Backups do not contain the nodes' settings. On a machine without a configuration, first put seal.env back, and add the old nodes' " +
		"flags to kmsd setup, such as --api-name, --api-proxy-protocol and --backup-dir. Leave out their names and addresses."
	if m.inPod() {
		choice = "Use the newest backup."
		settings = "Backups do not contain the nodes' settings, so the release needs the old one's values."
		step.Actions = m.run("cat RECOVERY-FILE BACKUP | " + m.host.AsNode("kubernetes restore --keep-api-ca"))
	}
	step.Notes = []string{
		switchOffNote,
		"After a compromise or in a drill, omit --keep-api-ca, and give clients the new API CA, which kmsd ca prints. " +
			"Also omit it if that CA was rotated after the backup.",
		choice, settings, identityNote,
		"Afterward, " + doctor.RestartClients + ". " + addNodesNote,
	}
	return step
}

// restoreElsewhere leaves a removed node's data in place. It cannot be recovered, but a cluster that is restored from a backup can
// take its keys.
func restoreElsewhere(m *member) *Step {
	step := compareNode(m, doctor.Peer{Endpoint: "NEW-CLUSTER-URL"}, "No member is left. This node was removed, but may have keys that the backups lack.")
	step.ID = "restore-elsewhere"
	step.Notes = []string{
		"Do not wipe " + m.label() + ". Restore the cluster on a machine whose node has left or is lost, or on a new one. Doctor prints how there.",
		"Before the comparison, export an operator's AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_CA_BUNDLE with the restored cluster's CA.",
	}
	step.Actions = slices.Insert(step.Actions, 0, doctor.Action{On: "that machine", Commands: []string{doctor.RunHere + " --gone all"}})
	return step
}

func nodeIsStopped(s *situation) *Step {
	m := s.self
	switch {
	case s.state == stateOutdated && s.allGone && s.contact.Address == "":
		step := recoverFrom(m, nil, "This node's disk is old, but the other nodes are lost.")
		step.Notes = append(step.Notes, "Also omit --take-over if the API CA was rotated after this disk was copied.")
		return step
	case s.state == stateOutdated:
		step := compareNode(m, s.contact, "This node's disk was restored from an old image, so it cannot start. It may also have writes that the cluster lacks.")
		step.Then += " If the cluster has no leader, run kmsd doctor on a node that was not restored. Only if none is left, add --gone all here."
		return step
	case s.state == stateRemoved && s.allGone && s.contact.Address == "" && !m.inPod():
		return restoreElsewhere(m)
	case s.state == stateRemoved:
		step := compareNode(m, s.contact, "This node was removed from its cluster, and still has its data.")
		if !s.allGone && s.contact.Address == "" {
			step.Then += " Only if the cluster has no node left, add --gone all here."
		}
		return step
	case s.state != stateStopped:
		return nil
	}
	preventsStart := func(f Finding) bool {
		canWait := f.Kind == doctor.KindUnreachable || f.Check == string(doctor.Backups) || f.Check == string(doctor.Seal) // another seal opens it
		return f.Level == doctor.Failed && !canWait
	}
	if slices.ContainsFunc(s.findings, preventsStart) {
		return nil
	}
	return &Step{
		ID: "start", Cause: "The node is stopped.", Actions: startMembers([]*member{m}), explains: ofOutage(),
		Then: runAgain + " If the node has stopped again, its log says why: " + m.host.Fit(doctor.ShowLog),
	}
}

func startMembers(members []*member) (actions []doctor.Action) {
	for _, m := range members {
		if m.host.Runs != doctor.InService {
			return m.run(m.host.Fit(doctor.FixStart))
		}
		actions = append(actions, m.run(startNode)...)
	}
	return actions
}
