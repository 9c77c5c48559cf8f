package backupcmd

import (
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/server/backup"
)

func TestBackupOfNewerVersionIsRefused(t *testing.T) {
	t.Parallel()
	live := &backupfile.Backup{Header: backup.Header{ClusterVersion: 13}}
	newer := &backupfile.Backup{Header: backup.Header{ClusterVersion: 14}}
	_, err := (&Restore{File: "newer.backup"}).prepare(t.Context(), nil, nil, nil, &adviser{live: live, source: &source{Backup: newer}})
	const want = "newer.backup needs cluster version 14, but the cluster has version 13: upgrade every member first"
	if err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}
