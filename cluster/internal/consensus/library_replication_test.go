package consensus_test

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

func TestLibraryChangesTermDuringAppend(t *testing.T) {
	compare(t, func(m *member) bool {
		m.lead()
		m.disk.onWrite(func(string) error {
			m.disk.hook.Store(nil)
			m.hang()
			return nil
		})
		m.Apply(nil, 0)
		synctest.Wait()
		m.b.heartbeat(9)
		return m.CurrentTerm() == 9
	})
}

// Each rejection has an even chance to block the pipeline.
func TestLibraryStarvesFollowerAfterRejection(t *testing.T) {
	compare(t, func(m *member) bool {
		m.lead()
		var requests atomic.Int32
		m.b.on(func(r any) bool {
			sleep.For(m.t.Context(), 20*time.Millisecond)
			return !isReplication(r) || requests.Add(1)%4 != 0
		})
		for range 1000 {
			m.check(m.write())
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		return m.b.last.Load() < m.LastIndex()
	})
}

// The reply to the first request is lost, so the leader sends its entry again.
func TestLibraryRejectsPreviousEntryInSnapshot(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		m.must(m.b.install(position{1, 10}, 0))
		m.must(m.b.replicate(1, position{1, 10}, 0, 11))
		return !m.b.replicate(1, position{1, 10}, 0, 11, 12)
	})
}

func TestLibraryCommitsUnmatchedEntries(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		m.must(m.b.replicate(1, position{1, 1}, 0, 2, 3))
		m.must(m.c.replicate(2, position{1, 2}, 3))
		return m.CommitIndex() != 2
	})
}

func TestLibraryDeletesEntriesForLateSnapshot(t *testing.T) {
	compare(t, func(m *member) bool {
		m.disk.monotonic = true
		m.start()
		m.must(m.b.replicate(1, position{1, 1}, 0, 2, 3, 4))
		m.must(m.b.install(position{1, 3}, 0))
		return !m.disk.has(4)
	})
}

// diverge starts the member with a log that conflicts with the snapshot that it then receives.
func diverge(m *member) {
	m.start()
	m.must(m.b.replicate(1, position{1, 1}, 0, 2, 3, 4, 5))
	m.must(m.c.install(position{2, 3}, 0))
}

func TestLibraryKeepsLogThatConflictsWithSnapshot(t *testing.T) {
	compare(t, func(m *member) bool {
		diverge(m)
		return !m.c.replicate(2, position{2, 3}, 0, 4)
	})
}

func TestLibraryCannotAppendToEmptiedLog(t *testing.T) {
	compare(t, func(m *member) bool {
		m.disk.monotonic = true
		diverge(m)
		return !m.c.replicate(2, position{}, 0, 4)
	})
}

func TestLibraryKeepsSupersededLogAfterCrash(t *testing.T) {
	compare(t, func(m *member) bool {
		m.disk.monotonic = true
		m.check(m.disk.StoreLogs(entries(1, 2, 3, 4)))
		m.storeSnapshot(position{2, 3})
		m.start()
		return m.disk.has(4)
	})
}

func TestLibraryResendsSnapshotToFullDisk(t *testing.T) {
	compare(t, func(m *member) bool {
		m.noSpace = syscall.ENOSPC
		m.storeSnapshot(position{1, 10})
		m.check(m.disk.DeleteRange(1, 1))
		m.b.on(func(any) bool { return false })
		m.lead()
		time.Sleep(time.Minute)
		return m.b.snapshots.Load() > 3
	})
}

func TestLibraryWaitsForStalledSnapshot(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		m.b.install(position{1, 10}, 100)
		time.Sleep(time.Minute)
		return !m.c.getsVote(9, position{8, 20})
	})
}
