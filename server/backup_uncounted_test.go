package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// After an upgrade, status does not claim that a backup that stored data lists without counts lacks keys.
func TestUnbackedAfterUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startBackupNode(t, "")
		n.createKey()
		const lacking, unknown = "1 key and 1 key material are not in any backup", "it is not known whether it has 1 key and"
		for name, c := range map[string]struct {
			meta fsm.Cluster
			want string
		}{
			"no backup":                  {fsm.Cluster{}, lacking},
			"on a former member":         {fsm.Cluster{LastBackup: 2, BackupSeries: &fsm.BackupSeries{ID: "0123abcd"}}, lacking},
			"fetched before the upgrade": {fsm.Cluster{LastBackup: 2}, unknown},
			"fetched after an automatic": {fsm.Cluster{LastBackup: 2, KeptBackup: &fsm.KeptBackup{Made: 1, Index: 1}}, unknown},
			"automatic":                  {fsm.Cluster{LastBackup: 2, KeptBackup: &fsm.KeptBackup{Made: 2, Index: 1}}, lacking},
			"fetched after the upgrade":  {fsm.Cluster{LastBackup: 2, BackedUp: fsm.BackupMark{Made: 2, Index: 1}}, lacking},
		} {
			var s admin.GetStatusResponse
			c.meta.ClusterVersion = fsm.VersionBackupCoverage
			n.reportUnbacked(&c.meta, &s)
			if len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], c.want) || (s.Unbacked == nil) != (c.want == unknown) {
				t.Errorf("%s: %+v with the warnings %q", name, s.Unbacked, s.Warnings)
			}
		}
	})
}

func TestOverdueBackupAfterUpgrade(t *testing.T) {
	t.Parallel()
	c, now := config.Backup{Dir: "backups", Within: time.Minute}, time.Now()
	waiting := unbacked{admin.KeyCount{Keys: 1}, now.Add(-time.Hour)}
	for _, target := range []*config.BackupTarget{nil, {}, {OffNodes: true}} {
		got := uncountedWarnings(&c, target, waiting, waiting, now)
		if len(got) != 2 || !strings.Contains(got[0].Warning, "has been overdue") || !strings.Contains(got[1].Warning, "not known") {
			t.Errorf("%+v: got %v", target, got)
		}
	}
}
