package consensus_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
)

func TestLibraryContinuesAfterStoreError(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		m.disk.onWrite(func(string) error { return syscall.EIO })
		m.b.replicate(1, position{1, 1}, 0, 2)
		m.disk.hook.Store(nil)
		return m.b.replicate(1, position{1, 1}, 0, 2)
	})
}

// sendsHeartbeats reports whether a leader still prevents an election some time after its disk began to hang.
func sendsHeartbeats(m *member, after time.Duration, watchWrites bool) bool {
	m.lead()
	m.disk.onWrite(func(string) error {
		if watchWrites {
			defer consensus.WatchWrite(5*time.Second, func() bool { return true }, m.fail)()
		}
		m.hang()
		return nil
	})
	m.Apply(nil, 0)
	time.Sleep(after)
	before := m.b.appends.Load()
	time.Sleep(timeout)
	return m.b.appends.Load() > before
}

func TestLibraryLeadsWithHungDisk(t *testing.T) {
	compare(t, func(m *member) bool { return sendsHeartbeats(m, 6*time.Second, m.corrected) })
}

func TestLibraryLeadsWithHungMainGoroutine(t *testing.T) {
	compare(t, func(m *member) bool { return sendsHeartbeats(m, 35*time.Second, false) })
}

// Package snapstore replaces the library's writer, and the tests of package cluster cover it. The limit
// applies to the whole process, so this test is not parallel.
func TestLibraryLeavesPartialSnapshot(t *testing.T) {
	const size = 4 << 20
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit)
	if err = errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: size, Max: limit.Max})); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit) }()
	dir := t.TempDir()
	store, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	sink, err := store.Create(1, 1, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(make([]byte, size+1)); err == nil {
		t.Fatal("the write has succeeded")
	}
	_ = sink.Cancel()
	if left, _ := os.ReadDir(filepath.Join(dir, "snapshots")); len(left) == 0 {
		t.Error("the library no longer has this fault")
	}
}
