package service

import (
	"slices"
	"testing"
)

// syncedLog has every record on its disk at once.
type syncedLog struct{ AuditLog }

func (syncedLog) Synced() (synced, written uint64) { return 1, 1 }

// TestRecordedGoesWithOneCommand: an entry is carried once, and again only if its command failed.
func TestRecordedGoesWithOneCommand(t *testing.T) {
	t.Parallel()
	r := durableIndexes{trail: syncedLog{}}
	r.add(2)
	r.add(1)
	failed := r.take()
	r.add(3)
	applied := r.take()
	if !slices.Equal(failed, []uint64{1, 2}) || !slices.Equal(applied, []uint64{3}) || r.waiting() || !r.has(1) {
		t.Fatalf("two commands carry %v and %v", failed, applied)
	}
	r.finish(failed, false)
	r.finish(applied, true)
	if next := r.take(); !slices.Equal(next, []uint64{1, 2}) || r.has(3) {
		t.Errorf("the next command carries %v", next)
	}
}
