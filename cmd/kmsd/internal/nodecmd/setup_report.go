package nodecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// report ends the run. state is nil if the node is not running.
func (s *setupRun) report(state *nodeState) {
	if state != nil {
		s.say("The node is ready at https://%s. Its role is %s; the cluster has %s and %s.",
			s.Config.API.Advertise, state.status.Role, plural.Counted(len(state.members.Members), "member"), plural.Counted(state.members.Quorum.Voters, "voter"))
	}
	if !s.invited && (state == nil && s.Nodes > 1 || state != nil && len(state.members.Members) < s.Nodes) {
		s.say("\nTo add a node, run this on it. It asks for an unused token, which sudo kmsd token create prints on a\n"+
			"running node:\n\n  %s", s.joinLine())
	}
	s.say("\nStill unprotected:")
	for _, risk := range slices.Concat(s.clusterRisks(state), s.sealRisks(), s.storageRisks()) {
		s.say("  - %s", risk)
	}
	if s.Config.API.Custody != admin.CustodySocket {
		s.say("  - An administrator's access key can copy every key. Set api.custody to socket on every node.")
	}
	if s.Init && !s.restores() { // any other cluster may have administrators
		s.say("  - The root user has every permission, and nothing alerts you, until you create administrators and set up monitoring.")
	} else {
		s.say("  - Nothing alerts you until your monitoring covers this node.")
	}
	s.say("\nTo check this machine and the cluster, run sudo kmsd doctor.")
}

func (s *setupRun) clusterRisks(state *nodeState) (risks []string) {
	const fewVoters = "Until three nodes vote, the keys depend on the first node's disk."
	if state == nil {
		return []string{fewVoters}
	}
	quorum := state.members.Quorum
	if quorum.Voters < 3 {
		risks = append(risks, fewVoters)
	}
	for _, fix := range state.status.Fixes {
		if !s.reportedOtherwise(fix, quorum) {
			command, note := doctor.SplitFix(fix.Command)
			if note != "" {
				note = " (" + note + ")"
			}
			risks = append(risks, fmt.Sprintf("Warning: %s. Run%s: %s", fix.Warning, note, command))
		}
	}
	return risks
}

// reportedOtherwise reports whether the list has its own entry for one of the node's warnings.
func (s *setupRun) reportedOtherwise(fix admin.Fix, quorum admin.Quorum) bool {
	return quorum.Voters < 3 && fix.Warning == quorum.String() || fix.Warning == config.SealOnDataDiskWarning
}

func (s *setupRun) sealRisks() []string {
	same, _ := s.Config.SealOnDataDisk() // checked by plan
	switch {
	case same:
		return []string{"The seal's key file is on the data disk, so anyone who gets that disk can decrypt every key. Move it with kmsd seal change."}
	case s.Config.Seal == config.TPMSeal && !s.hasTPM:
		return []string{"Without a TPM, anyone who gets the data disk and the system disk can decrypt every key."}
	case s.Config.Seal == config.TPMSeal:
		return []string{"The TPM protects a stolen disk, but not a stolen machine."}
	}
	var risks []string
	if strings.HasPrefix(s.Config.Seal, config.SealFile+":") {
		risks = append(risks, "Anyone who gets both the data disk and the seal's key file can decrypt every key.")
	}
	if s.Config.SealSpare == "" {
		risks = append(risks, "The configuration has no spare seal. If the seal is lost, the node must join again. Add one with kmsd seal change.")
	}
	return risks
}

func (s *setupRun) storageRisks() (risks []string) {
	rehearsal := cluster.IsRehearsal(s.Config.Data) // it ignores backup.dir and the audit targets
	switch backup := &s.Config.Backup; {
	case rehearsal:
	case backup.Dir == "":
		risks = append(risks, "There are no automatic backups. Set backup.dir.")
	case !backup.Inspect(s.Config.Data).OffNodes:
		risks = append(risks, "Backups in "+backup.Dir+" are lost with this machine. Mount a network file system there, or set backup.dir to a bucket.")
	}
	if keep, _ := s.Config.Audit.Retention(); keep.Bytes == 0 { // checked by plan
		risks = append(risks, "The audit log can fill the disk. Add a size to audit.keep.")
	}
	if !rehearsal && s.Config.Audit.Syslog == "" && s.Config.Audit.Bucket == "" && !s.Config.Audit.Stdout {
		risks = append(risks, "The audit log exists only on the nodes. Set audit.syslog or audit.bucket.")
	}
	return risks
}
