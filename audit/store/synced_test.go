package store_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

func wantSynced(t *testing.T, l *store.Log, synced, written uint64) {
	t.Helper()
	if s, w := l.Synced(); s != synced || w != written {
		t.Errorf("%d of %d lines are synced, want %d of %d", s, w, synced, written)
	}
}

// Lines count as synced only after a sync has succeeded.
func TestSynced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const interval = 1100 * time.Millisecond
		cfg, disk := store.Config{Dir: t.TempDir()}, newDisk()
		cfg.SetOpen(disk.open)
		l := open(t, cfg)
		appendRecords(t, l, 0, 2)
		wantSynced(t, l, 0, 2)
		time.Sleep(interval)
		wantSynced(t, l, 2, 2)

		disk.fail(fault{call: "sync", err: syscall.EIO})
		appendRecords(t, l, 2, 3)
		time.Sleep(3 * interval)
		wantSynced(t, l, 2, 3)

		disk.fail(fault{})
		if err := l.Reopen(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(interval)
		wantSynced(t, l, 3, 3)
	})
}

func TestSyncedAtOnce(t *testing.T) {
	t.Parallel()
	l := open(t, store.Config{Dir: t.TempDir(), Sync: true})
	appendRecords(t, l, 0, 2)
	wantSynced(t, l, 2, 2)
}

// Sync reaches the disk at once, and the log learns of its failure.
func TestSyncOnRequest(t *testing.T) {
	t.Parallel()
	cfg, disk := store.Config{Dir: t.TempDir(), SyncInterval: time.Hour}, newDisk()
	cfg.SetOpen(disk.open)
	l := open(t, cfg)
	appendRecords(t, l, 0, 1)
	disk.fail(fault{call: "sync", err: syscall.EIO})
	if err := l.Sync(); err == nil || l.Healthy() == nil {
		t.Errorf("Sync returned %v, and Healthy %v", err, l.Healthy())
	}
	disk.fail(fault{})
	if l.Sync() == nil { // as for a caller that has waited for the first sync
		t.Error("a second Sync vouches for the lines that the failed one covered")
	}
}
