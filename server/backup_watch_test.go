package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	teststore "github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// startDailyBackups returns a node with the default schedule, whose one key is only in an extra backup.
func startDailyBackups(t *testing.T) (*backupNode, *age.X25519Identity) {
	c := backupSettings(t, t.TempDir())
	c.Backup.Every, c.Backup.Keep = 24*time.Hour, 30*24*time.Hour
	recovery := initCluster(t, c)
	n := openBackupNode(t, c)
	n.pass(3 * time.Minute)
	n.createKey()
	n.pass(backupCheckInterval)
	n.wantFiles("at first", 1, 1)
	return n, recovery
}

func (n *backupNode) countedPath() string {
	return filepath.Join(n.cfg.Backups.Dir, n.countedBackup().Name)
}

// wantRestorable checks that the status counts nothing, and that the identity restores the key.
func (n *backupNode) wantRestorable(identity age.Identity) {
	n.t.Helper()
	n.want("with a good backup", 0, onOwnDisks)
	machine, _, err := readBackup(n.t, n.countedPath()).Open(identity)
	if err != nil || machine.Snapshot().Keys() != 1 {
		n.t.Fatalf("the backup does not restore the key: %v", err)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLostBackupIsReplaced(t *testing.T) {
	t.Parallel()
	for name, accident := range map[string]func(path string) error{
		"deleted":           os.Remove,
		"truncated":         func(path string) error { return os.Truncate(path, 100) },
		"directory deleted": func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			n, recovery := startDailyBackups(t)
			noError(t, accident(n.countedPath()))
			n.pass(backupSizeInterval)
			if s := n.backupStatus(); s.Unbacked.Keys != 1 {
				t.Errorf("%s: in no backup are %+v", name, s.Unbacked)
			}
			noError(t, os.MkdirAll(n.cfg.Backups.Dir, 0o700))
			n.pass(3 * time.Minute)
			n.wantRestorable(recovery)
		})
	}
}

func TestOverwrittenBackupIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, recovery := startDailyBackups(t)
		overwrite := func(later time.Duration) {
			n.pass(backupSizeInterval)
			info, err := os.Stat(n.countedPath())
			noError(t, err)
			noError(t, os.WriteFile(n.countedPath(), make([]byte, info.Size()), 0o600))
			noError(t, os.Chtimes(n.countedPath(), time.Time{}, info.ModTime().Add(later)))
		}
		overwrite(time.Second)
		n.pass(backupSizeInterval)
		if s := n.backupStatus(); s.Unbacked.Keys != 1 {
			t.Errorf("in no backup are %+v", s.Unbacked)
		}
		n.pass(3 * time.Minute)
		n.wantRestorable(recovery)

		overwrite(0) // as a failing disk does
		n.pass(backupReadInterval + 3*time.Minute)
		n.wantRestorable(recovery)
	})
}

func TestOverwrittenObjectIsReplaced(t *testing.T) {
	t.Parallel()
	n, store, _ := startBucketBackups(t)
	n.pass(backupSizeInterval)
	file := n.countedBackup()
	store.Put("kmsd/"+file.Name, make([]byte, file.Size))
	n.pass(backupSizeInterval)
	if n.countedBackup().Name == file.Name {
		t.Error("the object still counts")
	}
	n.pass(3 * time.Minute)
	n.want("after its replacement", 0)
}

// A hungStore ignores its caller's context, as a system call does.
type hungStore struct {
	config.BackupStore
	released chan struct{}
}

func (s hungStore) Stat(context.Context, string) (int64, string, error) {
	select {
	case <-s.released:
	case <-time.After(time.Hour):
	}
	return 0, "", io.ErrNoProgress
}

func TestBackupInHungStoreStopsCounting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, recovery := startDailyBackups(t)
		store := hungStore{released: make(chan struct{})}
		defer close(store.released)
		var watch backupWatch
		for began := time.Now(); n.backupStatus().Unbacked.Keys == 0; n.clock.ahead.Add(int64(backupSizeInterval)) {
			if time.Since(began) > 2*n.cfg.Backups.Within {
				t.Fatal("the backup still counts")
			}
			watch.store = store
			watch.check(t.Context(), n.Server, true)
		}
		n.pass(3 * time.Minute)
		n.wantRestorable(recovery)
	})
}

func TestRepeatedLossOfBackupsWarns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, recovery := startDailyBackups(t)
		for range 30 {
			if n.countedBackup().Name != "" {
				noError(t, os.RemoveAll(n.countedPath()))
			}
			n.pass(backupCheckInterval)
		}
		if got := fmt.Sprint(n.backupStatus().Warnings); !strings.Contains(got, "lost as soon as they are written") {
			t.Errorf("the warnings are %s", got)
		}
		n.pass(4 * time.Minute)
		n.wantRestorable(recovery)
	})
}

func TestBackupFollowsNewRecoveryIdentity(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := startDailyBackups(t)
		//lint:ignore SA1019 Recovery identities are X25519 keys.
		identity, err := age.GenerateX25519Identity()
		noError(t, errors.Join(err, n.Backup(io.Discard, n.cluster.State())))
		n.propose(fsm.SetRecovery{Recipient: identity.Recipient().String()})
		n.want("with a new identity", 1, onOwnDisks)
		n.pass(3 * time.Minute)
		n.wantRestorable(identity)
	})
}

// startBucketBackups returns a node whose one key is in a backup in a bucket.
func startBucketBackups(t *testing.T) (*backupNode, *teststore.Store, *fsm.Key) {
	settings := backupSettings(t, "s3://"+teststore.Name+"/kmsd")
	store := serveStore(t, settings)
	initCluster(t, settings)
	n := openBackupNode(t, settings)
	n.clock.skipToFullHour()
	n.pass(backupCheckInterval)
	n.createKey()
	n.pass(3 * time.Minute)
	var key *fsm.Key
	for key = range n.cluster.State().EachKey() {
		break
	}
	return n, store, key
}

func TestBucketUnderOwnKey(t *testing.T) {
	t.Parallel()
	for _, writeOnly := range []bool{true, false} {
		n, store, key := startBucketBackups(t)
		if writeOnly {
			store.Break("GetObject", teststore.Refused)
			store.Break("HeadObject", teststore.Refused)
		}
		good := "kmsd/" + n.countedBackup().Name
		store.Encrypt(key.ARN(), !writeOnly)
		n.createKey()
		n.pass(3 * time.Minute)
		n.want("under its own key", 1, doctor.WarnBackupOwnKey.Title)
		n.pass(40 * time.Minute)
		if n.wantFiles("after backup.keep", 3, 2); store.Object(good) == nil {
			t.Error("the last backup that restores was deleted")
		}
		store.Encrypt("", false)
		n.pass(3 * time.Minute)
		n.want("without a default key", 0)
	}
}

func TestLostObjectIsReplaced(t *testing.T) {
	t.Parallel()
	n, store, _ := startBucketBackups(t)
	store.Put("kmsd/"+n.countedBackup().Name, []byte("KMSD"))
	n.pass(backupSizeInterval)
	n.want("with a truncated object", 1)
	n.pass(3 * time.Minute)
	n.want("after its replacement", 0)

	store.Break("ListObjectsV2", teststore.Busy)
	n.pass(4 * time.Minute)
	n.want("during a short outage", 0)
	n.pass(2 * time.Minute)
	n.want("during a long outage", 1, "SlowDown")
	store.Break("ListObjectsV2", teststore.None)
	n.pass(maxBackupRetry)
	n.want("after the outage", 0)
}

func TestOwnKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewKey(t)
	var key *fsm.Key
	for key = range s.Machine.Snapshot().EachKey() {
		break
	}
	const objectID, otherID = "1234abcd-12ab-34cd-56ef-1234567890ab", "0987dcba-09fe-87dc-65ba-ab0987654321"
	s.Must(t, "CreateAlias", testkit.JSON{"AliasName": "alias/buckets", "TargetKeyId": key.ID})
	s.Apply(t, fsm.CreateKMIPObjects{Objects: []fsm.KMIPObject{{
		Group: fsm.KMIPGroup{Account: key.Account, Region: key.Region, Name: "ceph"}, ID: objectID,
		Key: fsm.WrappedKey{KeyARN: key.ARN(), Blob: []byte{1}}, Ciphertext: []byte{1},
		Metadata: fsm.KMIPMetadata{Attributes: []fsm.KMIPAttribute{{Name: "Name", Value: []byte{1}, Lookup: "invoices"}}},
	}}})
	prefix := "arn:aws:kms:" + key.Region + ":" + key.Account
	for _, id := range []string{key.ID, key.ARN(), "alias/buckets", prefix + ":alias/buckets", objectID, "invoices", "arn:aws:kms:invoices"} {
		if ownKey(s.Machine.Snapshot(), id) == "" {
			t.Errorf("%q is not recognized", id)
		}
	}
	for _, id := range []string{"", otherID, prefix + ":key/" + otherID, "alias/other", "arn:aws:kms:us-east-1:999999999999:alias/buckets", "photos"} {
		if got := ownKey(s.Machine.Snapshot(), id); got != "" {
			t.Errorf("%q is taken for %s", id, got)
		}
	}
}

// The last good backup is not the oldest that has expired, because an hourly one precedes it.
func TestLastGoodBackupSurvivesOutageUnderOwnKey(t *testing.T) {
	t.Parallel()
	n, store, key := startBucketBackups(t)
	n.cfg.Backups.Every, n.cfg.Backups.Keep = 2*time.Hour, 2*time.Hour
	n.pass(time.Hour)
	n.createKey()
	n.pass(3 * time.Minute)
	n.wantFiles("before the outage", 1, 2)
	good := "kmsd/" + n.countedBackup().Name
	store.Encrypt(key.ARN(), false)
	store.Break("ListObjectsV2", teststore.Busy)
	n.pass(7 * time.Minute)
	store.Break("ListObjectsV2", teststore.None)
	n.pass(90 * time.Minute)
	if store.Object(good) == nil {
		t.Fatal("the last backup that restores was deleted")
	}
	if extras := strings.Count(fmt.Sprint(store.Keys()), "-extra-"); extras != 27 {
		t.Errorf("%d extra backups, want the 26 that may be good, and the newest", extras)
	}
	store.Encrypt("", false)
	n.pass(3 * time.Minute)
	n.want("without a default key", 0)
	if store.Object(good) != nil {
		t.Error("the backup stays although a good one has replaced it")
	}
}
