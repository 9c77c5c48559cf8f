package cluster_test

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/raftstore"
)

// appendBarriers makes the leader commit entries that change nothing.
func (c *testCluster) appendBarriers(count int) {
	c.t.Helper()
	r := c.nodes[c.leader()].Raft()
	futures := make([]raft.Future, count)
	for i := range futures {
		futures[i] = r.Barrier(0)
	}
	for _, f := range futures {
		if err := f.Error(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// beginTransfer opens the leader's newest snapshot, as Raft does to send it to a member.
func (c *testCluster) beginTransfer() (index uint64, transfer io.Closer) {
	c.t.Helper()
	lead := c.leader()
	meta, r, err := c.nodes[lead].Snapshots().Open(c.snapshotsOf(lead)[0].ID)
	if err != nil {
		c.t.Fatal(err)
	}
	return meta.Index, r
}

// snapshotsOf lists node i's snapshots, the newest first.
func (c *testCluster) snapshotsOf(i int) []*raft.SnapshotMeta {
	c.t.Helper()
	list, err := c.nodes[i].Snapshots().List()
	if err != nil {
		c.t.Fatal(err)
	}
	return list
}

func (c *testCluster) logBounds(i int) (first, last uint64) {
	c.t.Helper()
	first, last, err := raftstore.Bounds(c.nodes[i].Log())
	if err != nil {
		c.t.Fatal(err)
	}
	return first, last
}

// wantLogFrom checks that node i's log begins at an index and has no gap, and returns its size in bytes.
func (c *testCluster) wantLogFrom(i int, index uint64) (size int) {
	c.t.Helper()
	first, last := c.logBounds(i)
	if first != index {
		c.t.Fatalf("the log of node %d begins at %d, want %d", i, first, index)
	}
	for ; index <= last; index++ {
		var entry raft.Log
		if err := c.nodes[i].Log().GetLog(index, &entry); err != nil {
			c.t.Fatalf("entry %d of %d to %d: %v", index, first, last, err)
		}
		size += len(entry.Data)
	}
	return size
}

func TestCompactionKeepsEntriesAfterTransfer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var cuts atomic.Int64
		c := newCluster(t, 1, func(i int, cfg *cluster.Config) {
			purgeImmediately(i, cfg)
			cfg.SetPurgeStep(func(step string) error {
				if step == "cut" {
					cuts.Add(1)
				}
				return nil
			})
		})
		c.ready()
		c.snapshot(0, 1)
		sent, transfer := c.beginTransfer()
		c.appendBarriers(2*raftstore.StepEntries + 100)
		erased := c.resetRoot()
		until(t, "the log is compacted twice", func() bool { return cuts.Load() >= 2 })
		c.wantLogFrom(0, sent)

		// Raft's own compaction may have read the first index before that one, and a bug could name any.
		for _, first := range []uint64{1, sent + 10} {
			if err := c.nodes[0].Log().DeleteRange(first, sent+20); err != nil {
				t.Fatal(err)
			}
			c.wantLogFrom(0, sent)
		}

		if err := transfer.Close(); err != nil {
			t.Fatal(err)
		}
		c.awaitPurged(0, erased)
		c.wantLogFrom(0, erased)
	})
}

// Stored data may have a gap before the snapshots.
func TestLogWithGapStarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.SetPurge(time.Second, time.Second) })
		c.ready()
		c.stop(2)
		c.ready()
		_, behind := c.logBounds(0)
		c.appendBarriers(raftstore.StepEntries + 100)
		var ids []string
		for i := range 2 {
			ids = append(ids, c.snapshot(i, 1)...)
			ids = append(ids, c.snapshot(i, 1)...)
			if err := c.nodes[i].DeleteEntries(behind+10, c.snapshotsOf(i)[1].Index-1); err != nil {
				t.Fatal(err)
			}
		}
		ids = append(ids, c.forward(0))
		c.stopAll()
		c.startAll()
		c.ready()
		c.wantKeys(ids)
		c.wantEqual()

		erased := c.resetRoot()
		for i := range c.nodes {
			c.awaitPurged(i, erased)
			c.wantLogFrom(i, erased)
		}
	})
}
