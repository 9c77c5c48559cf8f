package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

func TestProbeShowsTheStallOfAnIdleLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		disk := newDisk()
		cfg := store.Config{Dir: dir}
		cfg.SetOpen(disk.open)
		l := open(t, cfg)
		release := disk.hold()
		for range 3 {
			l.Probe()
			time.Sleep(time.Second)
		}
		if got := l.Blocked(); got.Round(time.Millisecond) != 3*time.Second {
			t.Errorf("blocked for %v, want 3s", got)
		}
		time.Sleep(8 * time.Second)
		if err := l.Healthy(); !errors.Is(err, store.ErrUnhealthy) {
			t.Errorf("after eleven seconds, Healthy returns %v", err)
		}
		close(release)
		synctest.Wait()
		if got := l.Blocked(); got != 0 {
			t.Errorf("blocked for %v after the stall", got)
		}
		appendRecords(t, l, 0, 2)
		closeLog(t, l)
	})
	verify(t, dir, 2)
	if _, err := os.Stat(filepath.Join(dir, "room")); !os.IsNotExist(err) {
		t.Errorf("the probe has left its file: %v", err)
	}
}
