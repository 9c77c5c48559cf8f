package server

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup"
)

func TestDamagedRecordReachesNoBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startBackupNode(t, t.TempDir())
		n.pass(time.Minute)
		n.createKey()
		synctest.Wait()
		for m := range n.cluster.State().EachMaterial() {
			m.Sealed[0] ^= 1
		}
		n.pass(3 * time.Minute)
		n.wantFiles("with damaged memory", 1, 0)
		n.want("with damaged memory", 1, onOwnDisks, "damaged in this node's memory")

		var file bytes.Buffer
		if err := n.Backup(&file, n.cluster.State()); !errors.Is(err, fsm.ErrDamaged) {
			t.Errorf("Backup: %v", err)
		}
		if _, err := backup.Read(bytes.NewReader(file.Bytes())); err == nil {
			t.Error("what was written passes for a backup")
		}
	})
}
