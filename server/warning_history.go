package server

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

const afterCompare = "The comparison prints the next step"

// historyWarnings returns the warnings about this node's forks and kept copies.
func (n *Server) historyWarnings(s *cluster.Status) []warning {
	var out []warning
	for _, id := range s.Forked {
		out = append(out, n.forkWarning(id, s.Isolated))
	}
	for _, kept := range s.KeptCopies {
		out = append(out, keptCopyWarning(kept, n.cfg.RemovedDirs))
	}
	return out
}

func (n *Server) forkWarning(id string, isolated bool) warning {
	member := id
	if record, ok := n.cluster.State().View().Node(id); ok {
		member = cmp.Or(record.Name, id)
	}
	const advice = "Do not wipe it yet: stop it and compare its data directory with the cluster. " + afterCompare
	if isolated {
		text := fmt.Sprintf("%s: this node has writes that member %s lacks, or the reverse, as after disks were restored. "+
			"It keeps its data and serves no clients. %s", doctor.WarnForkedNode.Title, member, advice)
		return doctor.WarnForkedNode.About(id, text)
	}
	text := fmt.Sprintf("%s: member %s has writes that this cluster lacks, as after disks were restored, so revocations may be undone here. %s",
		doctor.WarnForkedMember.Title, member, advice)
	return doctor.WarnForkedMember.About(id, text)
}

func keptCopyWarning(kept cluster.KeptCopy, removedDirs string) warning {
	about := func(kind *doctor.Kind, text string) warning { return kind.About(kept.Path, kind.Title+": "+text) }
	wasNode, _ := filepath.Match(removedDirs, kept.Path) // the pattern is the program's
	switch {
	case kept.Contained && wasNode: // its audit log may be the only copy, so the operator must not delete the directory
		return about(doctor.WarnRemovedCopy, kept.Path+" is deleted, except for its audit log, once the cluster has three voters")
	case kept.Contained:
		return about(doctor.WarnKeptCopy, "the cluster has everything in "+kept.Path+", so delete it once the cluster has three nodes and a backup")
	case kept.Dropped():
		return about(doctor.WarnDroppedWrites, "keep "+kept.Path+" for as long as you may need them. It retains destroyed secrets")
	}
	return about(doctor.WarnCopyAhead, "compare "+kept.Path+" with the cluster. It retains destroyed secrets. "+afterCompare)
}

// backupsAhead returns the locations of the listed backups that a state does not contain, newest first.
func (n *Server) backupsAhead(state *fsm.Snapshot) []string {
	listed := n.coverage.listed.Load()
	if listed == nil {
		return nil
	}
	return BackupsAhead(state, n.cfg.Backups.Dir, *listed)
}

// strayBackups is backupsAhead for the cluster's state. Only a current node can tell.
func (n *Server) strayBackups() []string {
	if n.cluster.Ready() != nil {
		return nil
	}
	return n.backupsAhead(n.cluster.State())
}

func (n *Server) strayBackupWarnings() []warning {
	stray := n.strayBackups()
	if len(stray) == 0 {
		return nil
	}
	kind := doctor.WarnBackupAhead
	names := backupNamesOf(n.cluster.State())
	if newest, _ := names.parse(path.Base(stray[0])); names.series.ID != "" && !names.inSeries(newest) {
		kind = doctor.WarnEarlierBackup // only kmsd doctor can tell whether the recovery has dropped them on purpose
	}
	text := fmt.Sprintf("%s: backup.dir has %s from a history that ended, so revocations may be undone. The newest is %s. kmsd doctor prints the next step",
		kind.Title, plural.Counted(len(stray), "backup"), stray[0])
	w := kind.About(stray[0], text)
	if kind == doctor.WarnBackupAhead && strings.HasPrefix(stray[0], awss3.Scheme) {
		w.Command = "aws s3 cp " + safetext.ShellQuote(stray[0]) + " PATH && " + kind.Fix
	}
	return []warning{w}
}

// keepsCopies reports whether a copy of the state stays until an operator deletes it.
func (n *Server) keepsCopies() bool {
	s := n.cluster.Status()
	return len(s.Forked)+len(s.KeptCopies)+len(n.strayBackups()) > 0 || n.coverage.hasForeign.Load()
}

func (n *Server) registerHistoryMetric(registry prometheus.Registerer) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kmsd_cluster_foreign_copies",
		Help: "Number of members, nodes of a second cluster, kept directories and backups that this node's history does not contain, and that may have the only copy of a key.",
	}, func() float64 {
		s := n.cluster.Status()
		foreign := slices.DeleteFunc(s.KeptCopies, func(kept cluster.KeptCopy) bool { return kept.Contained })
		split := len(n.cluster.FormerMembers()) + len(n.cluster.RecoveredMembers())
		return float64(split + len(s.Forked) + len(foreign) + len(n.strayBackups()))
	}))
}
