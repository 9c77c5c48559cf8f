package server_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

// Nothing that an operator's access key can cause deletes a regular backup before backup.keep.
func TestRegularBackupsStayUntilTheyExpire(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const keep = 150 * time.Minute
	for name, newPlace := range map[string]func(*testing.T) backupPlace{"a bucket": writeOnlyBucket, "the data volume": besideTheData} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &undoTrial{random: rand.New(rand.NewPCG(sweep.Seed(t), 0)), place: newPlace(t)}
			var free atomic.Uint64
			free.Store(testVolume)
			adjust := func(cfg *server.Config) {
				cfg.Backups = u.place.settings(cfg.DataDir)
				cfg.Backups.Every, cfg.Backups.Keep, cfg.Backups.Within = 30*time.Minute, keep, time.Minute
				cfg.Host.DiskSpace = func() (uint64, uint64) { return free.Load(), testVolume }
			}
			testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, func(t *testing.T, c *testcluster.Cluster) {
				u.t, u.Cluster = t, c
				c.Apply(fsm.SetRecovery{Recipient: server.NewRecipient(t)})
				u.keyID = c.NewKey(c.Leader())
				events := u.disruptions(&free)
				expires, expired := map[string]time.Time{}, 0
				for range sweep.Size(2, 20) {
					for _, i := range u.random.Perm(len(events)) {
						events[i]()
						time.Sleep(40 * time.Second)
						expired += u.checkRegular(expires, keep)
						u.skip(10 * time.Minute)
					}
				}
				if expired == 0 {
					t.Error("no backup has expired, so the test has not seen retention at work")
				}
			})
		})
	}
}

const testVolume = 100 << 30

// besideTheData gives each node the default backup.dir, which competes with its data for room.
func besideTheData(t *testing.T) backupPlace {
	dirs := map[string]bool{}
	return backupPlace{
		settings: func(dataDir string) config.Backup {
			dir := dataDir + "-backups"
			dirs[dir] = true
			check(t, os.MkdirAll(dir, 0o700))
			return config.Backup{Dir: dir}
		},
		list: func() (all []string) {
			for dir := range dirs {
				paths, err := filepath.Glob(filepath.Join(dir, "*.backup"))
				check(t, err)
				all = append(all, paths...)
			}
			return all
		},
	}
}

// disruptions returns the events that bear on backups. free is the room on the nodes' volumes.
func (u *undoTrial) disruptions(free *atomic.Uint64) []func() {
	both := []string{server.NewRecipient(u.t), server.NewRecipient(u.t)}
	call := func(op string, body obj) { mustIn(u.t, u.Cluster, "kmsd", op, body) }
	return []func(){
		u.change,
		func() { call("SetBackupRecipients", obj{"recipients": []string{server.NewRecipient(u.t)}}) },
		func() { // a recipient is removed, and none is added
			call("SetBackupRecipients", obj{"recipients": both})
			time.Sleep(40 * time.Second)
			call("SetBackupRecipients", obj{"recipients": both[1:]})
		},
		func() { // confirmations of downloads, with dates of the caller's choice
			for _, shift := range []time.Duration{-400 * oneDay, 0, 0, 0, 400 * oneDay} {
				view := u.View(u.Leader())
				at := view.Snapshot().Position()
				receipt := fmt.Sprintf("%x:%d:%d:%s", at.Mark, at.Index, u.now().Add(shift).UnixMilli(), view.Meta().ClusterID)
				call("ConfirmBackup", obj{"receipt": receipt})
			}
		},
		func() {
			name := fmt.Sprint("s", u.random.Uint64())
			mustIn(u.t, u.Cluster, "ssm", "PutParameter", obj{"Name": name, "Type": "String", "Value": "v"})
			time.Sleep(40 * time.Second)
			mustIn(u.t, u.Cluster, "ssm", "DeleteParameter", obj{"Name": name})
		},
		func() { call("RotateRootKey", obj{}) },
		func() { call("ResumeDue", obj{}) },
		func() { call("RepairTime", obj{}) },
		func() {
			free.Store(volume.StopCopies.MaxBytes)
			u.NewKey(u.Leader())
			time.Sleep(40 * time.Second)
			free.Store(testVolume)
		},
		func() {
			leader := u.Leader()
			u.StopAbruptly(leader)
			u.Leader()
			u.Start(leader)
			u.Ready()
		},
	}
}

// checkRegular notes when new regular backups expire, and fails if one is gone before that. It returns how many have expired.
func (u *undoTrial) checkRegular(expires map[string]time.Time, keep time.Duration) (expired int) {
	paths := u.place.list()
	for _, path := range paths {
		if name := filepath.Base(path); !strings.Contains(name, "-extra-") {
			made, err := time.Parse("20060102T150405Z", strings.Split(name, "-")[3])
			check(u.t, err)
			expires[path] = made.Add(keep)
		}
	}
	for path, at := range expires {
		if slices.Contains(paths, path) {
			continue
		}
		if u.now().Before(at) {
			u.t.Fatalf("%s is gone at %v, but should stay until %v", path, u.now(), at)
		}
		delete(expires, path)
		expired++
	}
	return expired
}
