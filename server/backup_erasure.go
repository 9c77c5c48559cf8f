package server

import (
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// keyInBackups reports whether the automatic backups may contain a key that was destroyed at a time.
func (n *Server) keyInBackups(view *fsm.View, destroyed time.Time) admin.KeyInBackups {
	clocks := n.cluster.Clocks()
	if n.keepsCopies() || clocks.KeepsBackups {
		return admin.KeyInBackups{Held: admin.Unknown, Reason: "some backups or copies stay until an operator acts"}
	}
	verdict := keyHeldByBackups(destroyed, view.Meta(), n.cfg.Backups.Every, clocks.Trusted)
	if verdict.Held == admin.No && n.cfg.Backups.Dir != "" && mayHaveBackupFrom(destroyed, backupNamesOf(n.cluster.State()), n.coverage.listed.Load()) {
		return admin.KeyInBackups{Held: admin.Unknown, Reason: "older backups may not have been deleted"}
	}
	return verdict
}

// mayHaveBackupFrom reports whether a listing, which is nil if none has succeeded, leaves room for a backup from a time or before.
// Such a backup outlives its date if the store refuses deletions, or if backup.keep has been raised.
func mayHaveBackupFrom(at time.Time, names backupNames, listed *[]string) bool {
	return listed == nil || slices.ContainsFunc(*listed, func(file string) bool {
		b, ok := names.parse(file)
		return ok && b.at.Sub(at) < maxBackupClockSkew
	})
}

func keyHeldByBackups(destroyed time.Time, meta *fsm.Cluster, every time.Duration, now time.Time) admin.KeyInBackups {
	if meta.KeptBackup == nil || len(meta.RegularBackups) == 0 {
		return admin.KeyInBackups{Held: admin.Unknown, Reason: "the cluster has no automatic backups"}
	}
	// An audit record has no log index, and its time comes from another clock than a backup's.
	made := destroyed.Add(maxBackupClockSkew).UnixMilli()
	until, lacking := lastBackupRemoved(made, func(b fsm.BackupMark) bool { return b.Made > made }, meta, every)
	last := time.UnixMilli(meta.RegularBackups[len(meta.RegularBackups)-1].Backup.Made)
	stalled := now.Sub(last) > every+backupListInterval
	switch {
	case meta.BackupFiles().OwnKey != "", stalled && until.After(last): // backups expire only while good ones follow
	case now.Before(until):
		return admin.KeyInBackups{Held: admin.Yes, Until: until}
	case lacking == 0:
		return admin.KeyInBackups{Held: admin.No}
	}
	return admin.KeyInBackups{Held: admin.Unknown, Reason: "backups have stalled"}
}
