package snapstore_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/snapstore"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

func open(t *testing.T, dir string) *snapstore.Store {
	t.Helper()
	return openWith(t, dir, func(f *os.File) snapstore.File { return f })
}

func openWith(t *testing.T, dir string, file func(*os.File) snapstore.File) *snapstore.Store {
	t.Helper()
	s, err := snapstore.Open(snapstore.Config{
		Leads: func() bool { return true },
		Dir:   dir, RaftLog: hclog.NewNullLogger(), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Wall: time.Now,
		Room: func(int64, bool) error { return nil }, File: file,
		Check: func(io.Reader) error { return nil }, Failure: new(atomic.Pointer[snapstore.WriteFailure]),
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func create(t *testing.T, s *snapstore.Store, index uint64) raft.SnapshotSink {
	t.Helper()
	sink, err := s.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	return sink
}

func write(t *testing.T, s *snapstore.Store, index uint64) {
	t.Helper()
	sink := create(t, s, index)
	if _, err := sink.Write([]byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
}

// onDisk lists the contents of the snapshot directory under dir.
func onDisk(t *testing.T, dir string) []os.DirEntry {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(dir, "snapshots"))
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

// TestAbandonedSnapshot checks that a snapshot is removed if it is neither closed nor canceled.
func TestAbandonedSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	func() {
		if _, err := create(t, s, 1).Write([]byte("half")); err != nil || len(onDisk(t, dir)) != 1 {
			t.Fatalf("begun: %v, %v", onDisk(t, dir), err)
		}
	}()
	for end := time.Now().Add(time.Minute); len(onDisk(t, dir)) > 0; runtime.GC() {
		if time.Now().After(end) {
			t.Fatal("the snapshot is still there")
		}
	}
	runtime.KeepAlive(s)
}

// TestClear checks that Clear removes a crashed process's partial snapshot, and nothing else.
func TestClear(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := snapstore.Clear(dir); err != nil {
		t.Errorf("before the first start: %v", err)
	}
	s := open(t, dir)
	write(t, s, 5)
	half := create(t, s, 9)
	if got := onDisk(t, dir); len(got) != 2 {
		t.Fatalf("on the disk are %v, want two snapshots", got)
	}
	if err := snapstore.Clear(dir); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(); err != nil || len(list) != 1 || list[0].Index != 5 || len(onDisk(t, dir)) != 1 {
		t.Errorf("left are %v, %v; want the one of index 5", onDisk(t, dir), err)
	}
	if err := half.Cancel(); err != nil {
		t.Error(err)
	}
}

// TestDeletable checks that the log reaches back to the older readable snapshot, and to a snapshot
// that is being sent.
func TestDeletable(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	if got := s.Deletable(100); got != 0 {
		t.Errorf("without a snapshot: %d, want 0", got)
	}
	want := func(when string, last, index uint64) {
		t.Helper()
		if got := s.Deletable(last); got != index {
			t.Errorf("%s: %d, want %d", when, got, index)
		}
	}
	write(t, s, 10)
	want("one snapshot", 100, 9)
	write(t, s, 20)
	want("two", 100, 9)
	want("less than they need", 5, 5)
	list, err := s.List()
	if err != nil || len(list) != 2 {
		t.Fatalf("snapshots: %v, %v", list, err)
	}
	_, r, err := s.Open(list[1].ID)
	if err != nil {
		t.Fatal(err)
	}
	write(t, s, 30)
	write(t, s, 40)
	want("while the first one is sent", 100, 9)
	if state, err := io.ReadAll(io.LimitReader(r, 2)); err != nil || !bytes.Equal(state, []byte("st")) {
		t.Errorf("read %q, %v", state, err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	want("after the member has given up", 100, 29)
	s.MarkDamaged(list[0].ID, errors.New("gone already"))
	want("a damaged one that is gone", 100, 29)
}

func TestOvertakenSnapshotIsDiscarded(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	own := create(t, s, 5)
	s.Expect(&raft.InstallSnapshotRequest{LastLogIndex: 9, LastLogTerm: 1})
	write(t, s, 9)
	if own.Close() == nil {
		t.Error("the older snapshot was completed after the newer one")
	}
	if entries := onDisk(t, dir); len(entries) != 1 {
		t.Errorf("the directory holds %v, want only the newer snapshot", entries)
	}
}

// A syncedFile records the most bytes that one sync has had to write.
type syncedFile struct {
	*os.File
	unsynced, most int
}

func (f *syncedFile) Write(p []byte) (int, error) {
	f.unsynced += len(p)
	return len(p), nil
}

func (f *syncedFile) Sync() error {
	f.most, f.unsynced = max(f.most, f.unsynced), 0
	return nil
}

func TestSnapshotIsSyncedWhileItIsWritten(t *testing.T) {
	t.Parallel()
	var file syncedFile
	sink := create(t, openWith(t, t.TempDir(), func(f *os.File) snapstore.File {
		file.File = f
		return &file
	}), 1)
	_, err := sink.Write(make([]byte, 3*durable.SyncBytes+1))
	if err = errors.Join(err, sink.Close()); err != nil || file.most != durable.SyncBytes || file.unsynced != 0 {
		t.Errorf("one sync had %d bytes to write, and %d remain: %v", file.most, file.unsynced, err)
	}
}
