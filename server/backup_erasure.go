package server

import (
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
	return keyHeldByBackups(destroyed, view.Meta(), n.cfg.Backups.Every, clocks.Trusted)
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
