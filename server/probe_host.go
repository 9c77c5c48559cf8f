package server

import (
	"context"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

func (n adminNode) testDisks(context.Context) (results []doctor.Result) {
	for _, v := range n.volumes {
		name, room := "the data directory", n.cfg.diskSpace(v.dir)
		if !slices.Contains(v.holds, admin.HoldsData) {
			name = "the audit directory"
		}
		results = append(results, doctor.SyncLatency(name, v.dir), doctor.FreeSpace(name, v.dir, room))
	}
	dir := n.cfg.AuditDir
	return append(results, doctor.AuditSpace(dir, n.cfg.AuditRetention, n.cfg.diskSpace(dir), n.cfg.now())...)
}

// testBackupStore also runs on followers, which would otherwise first use the store after a failover.
func (n adminNode) testBackupStore(ctx context.Context) []doctor.Result {
	return []doctor.Result{CheckBackupStore(ctx, &n.cfg.Backups, n.cfg.DataDir)}
}

// CheckBackupStore tests whether backup.dir would accept a backup.
func CheckBackupStore(ctx context.Context, c *config.Backup, dataDir string) doctor.Result {
	if c.Dir == "" && cluster.IsRehearsal(dataDir) {
		return doctor.Backups.OK("a rehearsal makes no automatic backups")
	}
	if c.Dir == "" {
		return doctor.Backups.Warn("automatic backups are disabled", nil, doctor.FixSettings+"  # set backup.dir")
	}
	if err := c.Check(ctx); err != nil {
		return doctor.Backups.Fail("backup.dir does not accept backups", err, doctor.FixSettings+"  # or repair backup.dir")
	}
	return doctor.Backups.OK("backup.dir accepts backups")
}

func (n adminNode) lastBackupResults(status *admin.GetStatusResponse) []doctor.Result {
	switch {
	case n.cfg.InProcess, cluster.IsRehearsal(n.cfg.DataDir):
		return nil
	case status.ClusterVersion == 0:
		return []doctor.Result{doctor.Backups.Skip("the last backup is not known until the cluster has a leader", nil, doctor.ShowLog)}
	case status.LastBackup.IsZero():
		return []doctor.Result{doctor.Backups.Warn("the cluster has no backup", nil, doctor.FixBackup)}
	case n.cfg.now().Sub(status.LastBackup) > staleBackupAge:
		return nil // the status warns
	}
	return []doctor.Result{doctor.Backups.OK("the last backup was made " + status.LastBackup.Format(time.RFC3339))}
}
