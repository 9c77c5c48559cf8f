package server_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

// Each node has its own backup.dir.
func TestBackupsAreCheckedAfterFailoverAndRestart(t *testing.T) {
	sweep.Long(t)
	adjust := func(cfg *server.Config) {
		cfg.Backups = config.Backup{Dir: cfg.DataDir + "-backups", Every: 24 * time.Hour, Keep: 720 * time.Hour, Within: time.Minute}
		if err := os.MkdirAll(cfg.Backups.Dir, 0o700); err != nil {
			t.Error(err)
		}
	}
	testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, func(t *testing.T, c *testcluster.Cluster) {
		//lint:ignore SA1019 Recovery identities are X25519 keys.
		identity, err := age.GenerateX25519Identity()
		check(t, err)
		c.Apply(fsm.SetRecovery{Recipient: identity.Recipient().String()})
		c.NewKey(c.Leader())
		counted := func() string {
			time.Sleep(2 * time.Minute)
			leader := c.Leader()
			path := filepath.Join(c.Nodes[leader].Server.Config().Backups.Dir, c.View(leader).Meta().BackupFiles().Counted.Name)
			if info, err := os.Stat(path); err != nil || info.IsDir() {
				t.Fatalf("the leader lacks the backup that counts, %s: %v", path, err)
			}
			return path
		}
		for range 4 { // some node leads twice, and then has no regular backup due
			counted()
			leader := c.Leader()
			c.Stop(leader)
			counted()
			c.Start(leader)
		}
		last := counted()
		if again := counted(); again != last {
			t.Errorf("%s was replaced without a reason", last)
		}
		for i := range c.Nodes {
			c.Stop(i)
		}
		check(t, os.Remove(last))
		for i := range c.Nodes {
			c.Start(i)
		}
		counted()
	})
}
