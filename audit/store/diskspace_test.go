package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/volume"
)

// A log leaves 16 MiB of its volume free, reports that as a full disk, and resumes when there is
// more space.
func TestLogLeavesRoom(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var free atomic.Uint64
	free.Store(16<<20 + 1)
	cfg := store.Config{Dir: dir}
	cfg.SetRoom(func() volume.Room { return volume.Room{Free: free.Load(), Size: 100 << 30} })
	l := open(t, cfg)
	appendRecords(t, l, 0, 10)
	free.Store(16 << 20)
	written := 10
	var err error
	for ; err == nil && written < 10_000; written++ { // free space is checked once per MiB
		err = l.Append(t.Context(), record(written))
	}
	for what, err := range map[string]error{"Append": err, "Healthy": l.Healthy(), "Reopen": l.Reopen(t.Context())} {
		if !errors.Is(err, store.ErrUnhealthy) || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s with 16 MiB free: %v, want ErrUnhealthy and ENOSPC", what, err)
		}
	}
	free.Store(18 << 20)
	if err := l.Reopen(t.Context()); err != nil {
		t.Errorf("Reopen with 18 MiB free: %v", err)
	}
	appendRecords(t, l, 0, 1)
	closeLog(t, l)
	verify(t, dir, written) // one failed, one came
}

// If a full volume has expired records, the log frees space automatically.
func TestFullVolumeIsCleared(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 12, twoAFile)
	cfg := keeping(dir, store.Retention{Bytes: 1})
	cfg.SetRoom(func() volume.Room {
		free := uint64(10 << 20)
		if plain, packed, _ := names(t, dir); len(plain)+len(packed) < 6 {
			free = 30 << 20
		}
		return volume.Room{Free: free, Size: 100 << 30}
	})
	synctest.Test(t, func(t *testing.T) {
		l := open(t, cfg)
		if err := l.Healthy(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("Healthy on a full volume: %v, want ENOSPC", err)
		}
		<-time.After(oneLook)
		synctest.Wait()
		if err := l.Healthy(); err != nil {
			t.Errorf("Healthy after old records were deleted: %v", err)
		}
		appendRecords(t, l, 12, 13)
		closeLog(t, l)
	})
	if sum := verify(t, dir, 14); sum.First != 9 {
		t.Errorf("the log begins with record %d, want 9", sum.First)
	}
}

// Nothing that has the name of the disk space probe file prevents the log from opening.
func TestRoomFileIsInTheWay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "room", "other"), 0o700); err != nil {
		t.Fatal(err)
	}
	l := open(t, store.Config{Dir: dir})
	appendRecords(t, l, 0, 2)
	closeLog(t, l)
	verify(t, dir, 2)
	if _, _, others := names(t, dir); len(others) != 1 {
		t.Errorf("besides the log the directory holds %q", others)
	}
}

// An empty directory in place of the compressed file makes compression fail, as a full disk does.
func TestFilesAreDeletedAlthoughCompressionFails(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 12, twoAFile)
	noError(t, os.Mkdir(files(t, dir)[0]+".gz", 0o700))
	tended(t, keeping(dir, store.Retention{Bytes: 1}))
	if sum := verify(t, dir, 13); sum.First != 9 {
		t.Errorf("the log begins with record %d, want 9", sum.First)
	}
}

// onSmallAndLargeVolumes runs a test whose free space is in percent of a small volume, and then in GiB
// of a large one.
func onSmallAndLargeVolumes(t *testing.T, test func(t *testing.T, room func(free uint64) volume.Room)) {
	t.Run("small", func(t *testing.T) {
		test(t, func(percent uint64) volume.Room { return volume.Room{Free: percent * 1e8, Size: 100e8} })
	})
	t.Run("large", func(t *testing.T) {
		test(t, func(gib uint64) volume.Room { return volume.Room{Free: gib << 30, Size: 4 << 40} })
	})
}
