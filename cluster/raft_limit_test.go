package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/snapstore"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	logLimit   = 2 << 20
	limitEvery = 100 * time.Millisecond
	largeEntry = 32_000
	// journalSize is how many bytes at the end of the log the limit may miss.
	journalSize = 256 << 10
)

func smallLogLimit(_ int, cfg *cluster.Config) { cfg.SetLogLimit(logLimit, limitEvery) }

// countSnapshots counts the snapshots that the nodes write.
func countSnapshots(count *atomic.Int64) func(int, *cluster.Config) {
	return func(_ int, cfg *cluster.Config) {
		cfg.SetSnapshotFile(func(f *os.File) snapstore.File {
			count.Add(1)
			return f
		})
	}
}

// failSnapshots makes the nodes' snapshots fail while full is set.
func failSnapshots(full *atomic.Bool) func(int, *cluster.Config) {
	return func(_ int, cfg *cluster.Config) {
		cfg.SetSnapshotFile(func(f *os.File) snapstore.File {
			if full.Load() {
				return failingFile{f, "write", new(atomic.Bool)}
			}
			return f
		})
	}
}

// writeLarge writes bytes to the log, pausing for the limit's check after each sixteenth of the limit. id
// returns each key's ID. A repeated ID does not make the state larger.
func (c *testCluster) writeLarge(bytes int, id func() string) {
	c.t.Helper()
	lead := c.nodes[c.leader()]
	for i := range bytes / largeEntry {
		if _, _, err := lead.Propose(c.t.Context(), createKey(id()+" "+strings.Repeat("x", largeEntry))); err != nil {
			c.t.Fatal(err)
		}
		if i%(logLimit/16/largeEntry) == 0 {
			time.Sleep(limitEvery)
		}
	}
	time.Sleep(3 * limitEvery)
}

func sameKeyID() string { return "00000000-0000-4000-8000-000000000001" }

// logSizes returns the bytes in node i's log, and those of them that a start would replay.
func (c *testCluster) logSizes(i int) (whole, replay int) {
	c.t.Helper()
	var snapshot uint64
	if list := c.snapshotsOf(i); len(list) > 0 {
		snapshot = list[0].Index
	}
	first, last := c.logBounds(i)
	for index := max(first, snapshot+1); index <= last; index++ {
		var entry raft.Log
		if err := c.nodes[i].Log().GetLog(index, &entry); err != nil {
			c.t.Fatal(err)
		}
		replay += len(entry.Data)
	}
	return c.wantLogFrom(i, first), replay
}

func (c *testCluster) wantLogAtLimit(i int) {
	c.t.Helper()
	whole, replay := c.logSizes(i)
	if whole < logLimit-2*largeEntry || whole > logLimit+journalSize || replay > logLimit/8+journalSize {
		c.t.Errorf("node %d has %d bytes of log and would replay %d, want about %d and at most an eighth", i, whole, replay, logLimit)
	}
}

func (c *testCluster) logFileSize(i int) int64 {
	c.t.Helper()
	info, err := os.Stat(filepath.Join(c.dirs[i], "raft", "raft.db"))
	if err != nil {
		c.t.Fatal(err)
	}
	return info.Size()
}

func TestLogIsLimitedInBytes(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		var snapshots atomic.Int64
		c := newCluster(t, 3, all(smallLogLimit, countSnapshots(&snapshots)))
		c.ready()
		down := c.followers()[0]
		c.stop(down)
		ids := []string{c.forward(c.leader())}
		c.writeLarge(2*logLimit, sameKeyID)
		lead, others := c.split()
		c.wantLogAtLimit(lead)
		c.wantLogAtLimit(others[0])
		if written := snapshots.Load(); written > 2*16 {
			t.Errorf("two nodes wrote %d snapshots, want at most one each per eighth of the limit", written)
		}

		c.start(down) // needs a snapshot
		c.ready()
		ids = append(ids, c.forward(down)) // while its log is empty, Raft itself takes a snapshot at every interval
		c.wantEqual()
		time.Sleep(3 * limitEvery)
		before := snapshots.Load()
		time.Sleep(10 * limitEvery)
		if got := snapshots.Load() - before; got != 0 {
			t.Errorf("an idle cluster wrote %d snapshots", got)
		}
		c.wantKeys(ids)
	})
}

func TestLimitedLogReachesTheOlderSnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, 1, all(smallLogLimit, failSnapshots(&full)))
		c.ready()
		ids := append(c.snapshot(0, 1), c.snapshot(0, 1)...)
		full.Store(true)
		c.writeLarge(logLimit*3/2, sameKeyID)
		ids = append(ids, c.forward(0))
		c.wantLogFrom(0, c.snapshotsOf(0)[1].Index)

		c.stop(0)
		flipByte(t, filepath.Join(newestSnapshot(t, c.dirs[0]), "state.bin"))
		full.Store(false)
		c.start(0)
		c.ready()
		c.wantKeys(ids)
		time.Sleep(3 * limitEvery)
		c.wantLogAtLimit(0)
	})
}

// The whole log stands in for the second snapshot, and a file that it fills is not oversized.
func TestLogWithOneSnapshotIsNeitherCutNorRewritten(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		var full atomic.Bool
		c := newCluster(t, 1, all(smallLogLimit, failSnapshots(&full), func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetPurgeStep(func(step string) error {
				t.Errorf("raft.db is being rewritten: %s", step)
				return nil
			})
		}))
		c.ready()
		c.snapshot(0, 1)
		full.Store(true)
		c.writeLarge(logLimit*5/2, sameKeyID)
		clock.ahead.Add(int64(time.Hour))
		time.Sleep(5 * limitEvery)
		if list := c.snapshotsOf(0); len(list) != 1 {
			t.Fatalf("got %d snapshots, want 1", len(list))
		}
		c.wantLogFrom(0, 1)
	})
}

func TestTransferOutranksTheLogLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, smallLogLimit)
		c.ready()
		c.snapshot(0, 1)
		sent, transfer := c.beginTransfer()
		c.writeLarge(logLimit*3/2, sameKeyID)
		c.wantLogFrom(0, sent)
		if err := transfer.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * limitEvery)
		c.wantLogAtLimit(0)
	})
}

func TestLogLimitGrowsWithTheState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var snapshots atomic.Int64
		c := newCluster(t, 1, all(smallLogLimit, countSnapshots(&snapshots)))
		c.ready()
		c.writeLarge(logLimit, newKeyID)
		c.snapshot(0, 1)
		before := snapshots.Load()
		c.writeLarge(logLimit*3/2, sameKeyID)
		if got := snapshots.Load() - before; got < 1 || got > 3 {
			t.Errorf("%d snapshots for a log of 1.5 times the state, want 1 to 3", got)
		}
		c.wantLogFrom(0, 1)
	})
}

func TestOversizedLogFileIsRewrittenOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const total = 1 << 30
		var clock steppedClock
		var free, rewrites atomic.Uint64
		clock.ahead.Store(int64(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour + time.Minute))))
		free.Store(total)
		limit := uint64(total) // as if there were no limit
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.Host.DiskSpace = func() (uint64, uint64) { return free.Load(), total }
			cfg.SetLogLimit(limit, limitEvery)
			cfg.SetPurgeStep(func(step string) error {
				if step == "renamed" {
					rewrites.Add(1)
				}
				return nil
			})
		})
		c.ready()
		ids := []string{c.forward(0)}
		c.writeLarge(3*logLimit, sameKeyID)
		c.stop(0)
		limit = logLimit / 2
		c.start(0)
		c.ready()
		oversized := c.logFileSize(0)
		for _, step := range []struct {
			when     string
			later    time.Duration
			free     uint64
			rewrites uint64
		}{
			{"before the node's hour begins", 30 * time.Minute, total, 0},
			{"without disk space", time.Hour, total/20 + 1000, 0},
			{"with disk space", time.Hour, total, 1},
			{"an hour later", time.Hour, total, 1},
		} {
			free.Store(step.free)
			c.nodes[0].MeasureDisk()
			clock.ahead.Add(int64(step.later))
			time.Sleep(5 * limitEvery)
			if got := rewrites.Load(); got != step.rewrites {
				t.Fatalf("%s: %d rewrites, want %d", step.when, got, step.rewrites)
			}
		}
		if got := c.logFileSize(0); got > oversized/3 {
			t.Errorf("raft.db has shrunk from %d to %d bytes, want less than a third", oversized, got)
		}
		c.stop(0)
		c.start(0)
		c.serving()
		c.wantKeys(ids)
	})
}

// A few large entries take as long to replay as many small ones.
func TestLastSnapshotCountsBytes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) { cfg.SetLogLimit(logLimit, 1000*time.Hour) })
		for want, bytes := range []int{logLimit / 16, logLimit/8 + 2*journalSize} {
			c.ready()
			c.writeLarge(bytes, sameKeyID)
			before := len(snapshotDirs(t, c.dirs[0]))
			c.stop(0)
			if got := len(snapshotDirs(t, c.dirs[0])); before != 0 || got != want {
				t.Errorf("after %d bytes there are %d snapshots, and %d before the stop; want %d and 0", bytes, got, before, want)
			}
			c.start(0)
		}
		c.ready()
	})
}
