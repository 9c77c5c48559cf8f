package store_test

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/audit/store"
)

// countOpens returns how often a directory and its files are opened while work runs.
func countOpens(t *testing.T, dir string, work func()) (listings, opens int) {
	t.Helper()
	watch, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	noError(t, err)
	defer unix.Close(watch)
	_, err = unix.InotifyAddWatch(watch, dir, unix.IN_OPEN|unix.IN_CLOSE) // without the closes, equal events would be merged
	noError(t, err)
	work()
	events := make([]byte, 1<<20)
	size, _ := unix.Read(watch, events) // it fails if there are none
	for events = events[:max(0, size)]; len(events) > 0; {
		switch binary.NativeEndian.Uint32(events[4:]) {
		case unix.IN_OPEN | unix.IN_ISDIR:
			listings++
		case unix.IN_OPEN:
			opens++
		}
		events = events[unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(events[12:]):]
	}
	return listings, opens
}

func TestIdleLogListsItsFilesEveryHour(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := tracked(t)
		cfg.Retention = store.Retention{Age: 400 * 24 * time.Hour, Bytes: 1 << 30}
		compressedLog(t, cfg)
		if listings, opens := countOpens(t, cfg.Dir, func() { look(3 * time.Hour) }); listings != 3 || opens != 0 {
			t.Errorf("got %d listings and %d opened files, want 3 and 0", listings, opens)
		}
	})
}

func TestReadersShareOneListing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := newLog(t, 20, twoAFile)
		cache(t, dir)
		listings, opens := countOpens(t, dir, func() {
			for after := uint64(1); after < 20; after += 2 {
				r := store.NewReader(dir, after)
				if _, seq, err := r.Next(); seq != after+1 {
					t.Errorf("got line %d, %v, want %d", seq, err, after+1)
				}
				noError(t, r.Close())
			}
		})
		if listings != 0 || opens != 10 {
			t.Errorf("got %d listings and %d opened files, want 0 and 10", listings, opens)
		}
	})
}

func TestUnconfirmedEndsOpensEachClosedFileOnce(t *testing.T) {
	t.Parallel()
	dir := blockCopy(t, 1, lines(t, newLog(t, 20, 0))...)
	listings, opens := countOpens(t, dir, func() {
		for line := range store.UnconfirmedEnds(t.Context(), dir) {
			t.Errorf("line %d is unconfirmed", line)
		}
	})
	if listings != 1 || opens != 9 {
		t.Errorf("got %d listings and %d opened files, want 1 and 9", listings, opens)
	}
}
