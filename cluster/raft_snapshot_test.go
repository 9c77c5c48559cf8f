package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/snapstore"
)

// snapshotDirs lists the entries of a node's snapshot directory.
func snapshotDirs(t testing.TB, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(dir, "raft", "snapshots"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// snapshot creates more keys and makes node i write another snapshot.
func (c *testCluster) snapshot(i, keys int) (ids []string) {
	c.t.Helper()
	for range keys {
		ids = append(ids, c.forward(i))
	}
	if err := c.nodes[i].Snapshot(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	return ids
}

// TestNoSpaceForSnapshot checks that a node does not start a snapshot that would block writes,
// reports that, and resumes automatically when there is enough disk space.
func TestNoSpaceForSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const total, failing = 1 << 30, "kmsd_cluster_snapshots_failing_seconds"
		var free atomic.Uint64
		free.Store(total)
		reg := prometheus.NewRegistry()
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
			cfg.Registerer = reg
			cfg.Host.DiskSpace = func() (uint64, uint64) { return free.Load(), total }
			cfg.SetSnapshotFile(func(f *os.File) snapstore.File {
				if free.Load() < total {
					t.Error("a snapshot was begun without disk space for it")
				}
				return f
			})
		})
		c.ready()
		n := c.nodes[0]
		c.snapshot(0, 1)
		before := snapshotDirs(t, c.dirs[0])
		free.Store(total/100*2 + 1000) // less than the last snapshot above what writes need
		c.forward(0)
		if err := n.Snapshot(t.Context()); err == nil {
			t.Error("a snapshot was written without disk space for it")
		}
		time.Sleep(time.Second) // the metric is the age of the failure
		if s := n.Status().Snapshots; s == nil || !errors.Is(s.Err, cluster.ErrNoSpace) || gather(t, reg)[failing] <= 0 {
			t.Errorf("the node says %+v and %v seconds, want ErrNoSpace", s, gather(t, reg)[failing])
		}
		if after := snapshotDirs(t, c.dirs[0]); len(after) != len(before) {
			t.Errorf("on the disk are %v, want %v", after, before)
		}
		free.Store(total)
		c.snapshot(0, 1)
		if s := n.Status().Snapshots; s != nil || gather(t, reg)[failing] != 0 {
			t.Errorf("after a snapshot the node says %+v and %v seconds", s, gather(t, reg)[failing])
		}
	})
}

// A failingFile is a file on a bad disk.
type failingFile struct {
	*os.File
	fail   string
	closed *atomic.Bool
}

func (f failingFile) Write(p []byte) (int, error) {
	if f.fail == "write" {
		n, _ := f.File.Write(p[:len(p)/2])
		return n, syscall.ENOSPC
	}
	return f.File.Write(p)
}

func (f failingFile) Sync() error {
	if f.fail == "sync" {
		return syscall.EIO
	}
	return f.File.Sync()
}

func (f failingFile) Close() error {
	f.closed.Store(true)
	if err := f.File.Close(); f.fail != "close" {
		return err
	}
	return syscall.EDQUOT
}

// TestFailedSnapshotLeavesNothing checks that a failed snapshot leaves neither a file nor an open
// descriptor that still occupies disk space (hashicorp/raft#714).
func TestFailedSnapshotLeavesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var fail atomic.Value
		var closed atomic.Bool
		fail.Store("")
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
			cfg.SetSnapshotFile(func(f *os.File) snapstore.File { return failingFile{f, fail.Load().(string), &closed} })
		})
		c.ready()
		n := c.nodes[0]
		c.snapshot(0, 1)
		before := snapshotDirs(t, c.dirs[0])
		for call, want := range map[string]error{"write": syscall.ENOSPC, "sync": syscall.EIO, "close": syscall.EDQUOT} {
			fail.Store(call)
			closed.Store(false)
			c.forward(0)
			if err := n.Snapshot(t.Context()); err == nil {
				t.Errorf("%s fails: there is a snapshot", call)
			}
			if s := n.Status().Snapshots; s == nil || !errors.Is(s.Err, want) {
				t.Errorf("%s fails: the node says %+v, want %v", call, s, want)
			}
			if after := snapshotDirs(t, c.dirs[0]); len(after) != len(before) || !closed.Load() {
				t.Errorf("%s fails: on the disk are %v, want %v; closed: %v", call, after, before, closed.Load())
			}
		}
		fail.Store("")
		c.snapshot(0, 1)
		if s := n.Status().Snapshots; s != nil {
			t.Errorf("after a snapshot the node says %+v", s)
		}
	})
}

// noSpaceHandler counts the leader's log messages about a snapshot that does not fit on a member's
// disk.
type noSpaceHandler struct {
	slog.Handler
	said *atomic.Int64
}

func (h noSpaceHandler) Handle(ctx context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok && errors.Is(err, cluster.ErrNoSpace) && strings.Contains(r.Message, "install") {
			h.said.Add(1)
		}
		return true
	})
	return h.Handler.Handle(ctx, r)
}

func (h noSpaceHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return noSpaceHandler{h.Handler.WithAttrs(attrs), h.said}
}

// TestSnapshotDoesNotFitOnMember checks that the leader sends a snapshot only once the member has
// enough disk space.
func TestSnapshotDoesNotFitOnMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const total = 1 << 30
		var free atomic.Uint64
		var said atomic.Int64
		free.Store(total)
		c := newCluster(t, 3, all(stableLeader, func(i int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.TrailingLogs = 1 })
			if cfg.Logger != nil { // nil while the cluster is being created
				cfg.Logger = slog.New(noSpaceHandler{cfg.Logger.Handler(), &said})
			}
			if i == 2 {
				cfg.Host.DiskSpace = func() (uint64, uint64) { return free.Load(), total }
			}
		}))
		c.ready()
		c.stop(2)
		for range 2 {
			c.snapshot(0, 3)
			c.snapshot(1, 3)
		}
		free.Store(1000)
		c.start(2)
		until(t, "the leader says that there is no disk space", func() bool { return said.Load() > 0 })
		if got, want := c.nodes[2].Applied(), c.nodes[c.leader()].Applied(); got >= want {
			t.Errorf("the member has applied %d of %d without disk space for the snapshot", got, want)
		}
		free.Store(total)
		c.ready()
		c.wantEqual()
	})
}

// TestDamagedNewestSnapshot checks that the previous snapshot and the log produce the same state,
// even if more entries were written between the two snapshots than Raft retains.
func TestDamagedNewestSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, dir string) error{
		"a bit":         func(t *testing.T, dir string) error { flipByte(t, filepath.Join(dir, "state.bin")); return nil },
		"cut":           func(_ *testing.T, dir string) error { return os.Truncate(filepath.Join(dir, "state.bin"), 100) },
		"without state": func(_ *testing.T, dir string) error { return os.Remove(filepath.Join(dir, "state.bin")) },
		"without meta":  func(_ *testing.T, dir string) error { return os.Remove(filepath.Join(dir, "meta.json")) },
		"cut meta":      func(_ *testing.T, dir string) error { return os.Truncate(filepath.Join(dir, "meta.json"), 100) },
		"empty": func(_ *testing.T, dir string) error {
			return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
					cfg.SetTune(func(r *raft.Config) { r.TrailingLogs = 1 })
				})
				c.ready()
				ids := append(c.snapshot(0, 5), c.snapshot(0, 5)...)
				ids = append(ids, c.snapshot(0, 5)...)
				ids = append(ids, c.forward(0))
				if first, err := c.nodes[0].Log().FirstIndex(); err != nil || first <= 1 {
					t.Fatalf("the log begins with %d, %v; want more than 1", first, err)
				}
				c.stop(0)
				newest := newestSnapshot(t, c.dirs[0])
				if err := damage(t, newest); err != nil {
					t.Fatal(err)
				}
				c.start(0)
				c.serving()
				c.wantKeys(ids)
				if name == "without meta" || name == "cut meta" || name == "empty" { // Raft skips it
					c.snapshot(0, 1)
				}
				until(t, "a good snapshot takes its place", func() bool {
					_, err := os.Stat(newest)
					return errors.Is(err, os.ErrNotExist)
				})
			})
		})
	}
}

// newestSnapshot returns the directory of a node's newest snapshot.
func newestSnapshot(t testing.TB, dir string) string {
	t.Helper()
	store, err := raft.NewFileSnapshotStore(filepath.Join(dir, "raft"), 2, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	list, err := store.List() // as Raft reads them
	if err != nil || len(list) != 2 {
		t.Fatalf("snapshots: %v, %v; want two", list, err)
	}
	return filepath.Join(dir, "raft", "snapshots", list[0].ID)
}

// TestStateLost checks that a member resyncs if its disk lacks data that it acknowledged, and that
// a member that merely cannot open a file loses nothing.
func TestStateLost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, all(stableLeader, func(_ int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.TrailingLogs = 1 })
		}))
		c.ready()
		c.snapshot(2, 1)
		c.stop(2)
		c.snapshot(0, 3)
		c.snapshot(1, 3)
		installed := c.nodes[0].Applied()
		c.start(2) // gets a snapshot, which replaces its log
		c.ready()
		until(t, "the member has caught up", func() bool { return c.nodes[2].Applied() >= installed })
		c.stop(2)
		meta := filepath.Join(newestSnapshot(t, c.dirs[2]), "meta.json")
		if err := errors.Join(os.Rename(meta, meta+".away"), os.Symlink(meta, meta)); err != nil {
			t.Fatal(err)
		}
		if n, err := cluster.Open(t.Context(), c.config(2)); err == nil || errors.Is(err, cluster.ErrStateLost) {
			t.Errorf("Open with a file that cannot be opened: %v, %v; want another error than ErrStateLost", n, err)
		}
		if err := os.Rename(meta+".away", meta); err != nil {
			t.Fatal(err)
		}
		flipByte(t, filepath.Join(filepath.Dir(meta), "state.bin"))
		c.start(2)
		c.ready()
		c.wantEqual()
	})
}

// TestLastSnapshot checks that a node writes a snapshot at shutdown only if its log is long.
func TestLastSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) { cfg.SetReplay(10) })
		c.ready()
		c.stop(0)
		if found := snapshotDirs(t, c.dirs[0]); len(found) != 0 {
			t.Errorf("after a few entries there are %q", found)
		}
		c.start(0)
		c.ready()
		var ids []string
		for range 10 {
			ids = append(ids, c.forward(0))
		}
		c.stop(0)
		if found := snapshotDirs(t, c.dirs[0]); len(found) != 1 {
			t.Errorf("after many entries there are %q", found)
		}
		c.start(0)
		c.serving()
		c.wantKeys(ids)
	})
}
