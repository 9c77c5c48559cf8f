package doctorcmd

import (
	"slices"

	"github.com/kmsd/kmsd/server/doctor"
)

// This file has the advice for the seal of pods. They all share it, and only those that run still have the root key.

const (
	keepPodsNote   = "Do not delete or restart any pod that runs."
	runningPodNote = "RUNNING-POD is a pod that is still ready, if there is one."

	backUpToWorkstation = "backup create -o - >BACKUP-FILE"
)

func restorePodSeal(s *situation, m *member, step *Step) {
	if m.host.SealFile == "" {
		step.Notes = []string{keepPodsNote, "Bring the seal back: enable its KMS key, or repair the connection to it."}
	}
	if m.host.SealSecret == "" {
		return
	}
	step.Cause = "The Secret " + m.host.SealSecret + " does not open the node on " + m.label() + "."
	step.Notes = []string{keepPodsNote, "Put the Secret back as it was. If you cannot do that at once, take a backup now."}
	backUpPod(s, m, step)
	if s.state != stateRunning {
		step.Notes = append(step.Notes, m.host.Fit(doctor.ShowLog)+" says what is wrong with the Secret.")
	}
}

// replacePodSeal changes only a KMS seal. A new key file would exist only in each pod's memory.
func replacePodSeal(s *situation, m *member, step *Step) {
	const restore = "delete all volume claims and pods, and run kmsd doctor --gone all in a new pod. It prints the restore."
	switch {
	case m.host.SealFile != "":
		step.Notes = []string{keepPodsNote, "The cluster must be restored from a backup, under a new seal. Writes after the backup are lost, and so are the volumes' audit logs."}
		backUpPod(s, m, step)
		step.Actions[0].Commands = append(step.Actions[0].Commands, "kmsd backup verify BACKUP-FILE --recovery-identity RECOVERY-FILE")
		step.Then = "Only once you have a verified backup, " + restore
		if m.host.SealSecret != "" {
			step.Then += " The Secret " + m.host.SealSecret + " must have a new key by then, or be absent if the pods had created it."
		}
	case s.state == stateRunning:
		changeKMSKey(s, m, step)
	default:
		step.Notes = []string{keepPodsNote, runningPodNote}
		step.Actions = m.run(runningPod.AsRoot("doctor --gone seal"))
		step.Then = "It prints the next step. Only if no pod runs its node and you have a verified backup, set seal.kmsKey to a new key, " + restore
	}
	sealWorks := func(other *member) bool { return answers(other) && other.find(doctor.WarnSealFails.ID) == nil }
	if s.state != stateRunning || slices.ContainsFunc(s.members, sealWorks) {
		step.Notes = append(step.Notes, "If the seal opens all other pods and they are ready, only delete "+m.label()+" together with its volume claim instead.")
	}
}

var runningPod = doctor.Host{Runs: doctor.InPod, Name: "RUNNING-POD"}

func backUpPod(s *situation, m *member, step *Step) {
	host := m.host
	if s.state != stateRunning {
		host = runningPod
		step.Notes = append(step.Notes, runningPodNote)
	}
	step.Actions = m.run(host.AsRoot(backUpToWorkstation))
}

func changeKMSKey(s *situation, m *member, step *Step) {
	step.Notes = []string{keepPodsNote, "NEW-KEY-ARN is a key that the pods can use with their present credentials and endpoint."}
	var commands []string
	for _, running := range s.where(answers) {
		commands = append(commands, running.host.AsRoot("seal change --to awskms:NEW-KEY-ARN"))
	}
	slices.Sort(commands)
	upgrade := "helm upgrade RELEASE CHART --reset-then-reuse-values --set seal.kmsKey=NEW-KEY-ARN"
	if others := s.where(func(m *member) bool { return !answers(m) }); len(others) > 0 {
		step.Notes = append(step.Notes, "There is no answer from "+labels(others)+", so calls may fail while the other pods restart.")
		step.Then = "A pod that was not resealed cannot start: delete it together with its volume claim. " + runAgain
	} else {
		upgrade += " --wait" // a pod that was not resealed would never become ready
	}
	step.Actions = m.run(append(commands, upgrade)...)
}
