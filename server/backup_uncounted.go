package server

import (
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// lastBackupIsUncounted reports whether the last backup was a manual one made before cluster
// version 6. The state then records only its time, which does not prove what it contains, because
// the nodes' clocks can differ.
func lastBackupIsUncounted(meta *fsm.Cluster) bool {
	if meta.BackedUp.Index != 0 || meta.Files != nil || meta.RecipientAdded != 0 {
		return false
	}
	if series := meta.BackupSeries; series != nil && series.UnnamedUntil == 0 {
		return false // a restore or a recovery began the series, and has dropped the records of the former members' backups
	}
	if kept := meta.KeptBackup; kept != nil {
		return meta.LastBackup > kept.Made
	}
	return meta.LastBackup > 0
}

// uncountedWarnings replaces coverageWarnings while some keys can only be in such a backup.
func uncountedWarnings(c *config.Backup, target *config.BackupTarget, anywhere, offNodes unbacked, now time.Time) []warning {
	unknown := "the last backup was made before the upgrade, so it is not known whether it has " +
		DescribeKeyCount(anywhere.KeyCount) + ": make a new one with kmsd backup create"
	if c.Dir == "" {
		return []warning{doctor.WarnBackupNeeded.New(unknown + ", or set backup.dir")}
	}
	if target == nil || !target.OffNodes {
		offNodes = unbacked{} // where that backup is stored is not known either
	}
	return append(coverageWarnings(c, target, anywhere, offNodes, now), doctor.WarnBackupNeeded.New(unknown))
}
