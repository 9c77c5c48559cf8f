package cluster_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/raftstore"
)

// A slowDisk delays Raft's writes. Each transaction of bbolt takes two syncs, and an append to the
// journal takes one.
type slowDisk struct {
	sync       atomic.Int64
	hangsUntil atomic.Int64 // in Unix nanoseconds
}

func (d *slowDisk) commit() { d.wait(2) }

func (d *slowDisk) wait(syncs time.Duration) {
	time.Sleep(max(syncs*time.Duration(d.sync.Load()), time.Until(time.Unix(0, d.hangsUntil.Load()))))
}

// hang lets no write finish for the given time.
func (d *slowDisk) hang(length time.Duration) { d.hangsUntil.Store(time.Now().Add(length).UnixNano()) }

type slowDiskLog struct {
	raft.LogStore
	*slowDisk
}

func (s slowDiskLog) StoreLogs(logs []*raft.Log) error {
	if s.LogStore.(*raftstore.DB).HasJournal() {
		s.wait(1)
	} else {
		s.commit()
	}
	return s.LogStore.StoreLogs(logs)
}

func (s slowDiskLog) DeleteRange(first, last uint64) error {
	s.commit()
	return s.LogStore.DeleteRange(first, last)
}

type slowDiskVars struct {
	raft.StableStore
	*slowDisk
}

func (s slowDiskVars) Set(key, val []byte) error {
	s.commit()
	return s.StableStore.Set(key, val)
}

func (s slowDiskVars) SetUint64(key []byte, val uint64) error {
	if string(key) == "LastVoteTerm" {
		s.commit() // raftstore clears the candidate first
	}
	s.commit()
	return s.StableStore.SetUint64(key, val)
}

// newSlowBubble starts a cluster with the default timeouts, and a disk for each sync time.
func newSlowBubble(t *testing.T, syncs ...time.Duration) (*bubble, []slowDisk) {
	disks := make([]slowDisk, len(syncs))
	for i, d := range syncs {
		disks[i].sync.Store(int64(d))
	}
	return newBubble(t, len(disks), 1, func(i int, cfg *cluster.Config) {
		cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore { return slowDiskLog{l, &disks[i]} }
		cfg.Host.WrapStableStore = func(v raft.StableStore) raft.StableStore { return slowDiskVars{v, &disks[i]} }
		cfg.SetTune(func(r *raft.Config) { r.CommitTimeout = cluster.RaftConfig("").CommitTimeout })
	}), disks
}

func TestElectionsOnSlowDisks(t *testing.T) {
	t.Parallel()
	const slow = 200 * time.Millisecond
	for name, syncs := range map[string][]time.Duration{
		"three":          {slow, slow, slow},
		"five":           {slow, slow, slow, slow, slow},
		"two fast disks": {0, 0, slow, slow, slow},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				b, _ := newSlowBubble(t, syncs...)
				first := b.leader()
				b.mustWrite(first)
				b.kill(first, false)
				killed := time.Now()
				b.leader()
				t.Logf("a leader after %v", time.Since(killed))
				terms := b.terms.Load()
				for i := range 10 {
					b.mustWrite((first + 1 + i%2) % len(syncs))
				}
				if more := b.terms.Load() - terms; more > 0 {
					t.Errorf("the writes have caused %d more elections\n%s", more, b.trace.last(100))
				}
			})
		})
	}
}

// Disks that were slow once do not delay later failovers.
func TestTimeoutsReturnWithFastDisks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const slow = 200 * time.Millisecond
		b, disks := newSlowBubble(t, slow, slow, slow)
		lead := b.leader()
		for i := range disks {
			disks[i].sync.Store(int64(time.Millisecond))
		}
		b.mustWrite(lead)
		synctest.Wait()
		for i := range disks {
			got, want := b.node(i).Raft().ReloadableConfig(), cluster.RaftConfig("")
			if got.HeartbeatTimeout != want.HeartbeatTimeout || got.ElectionTimeout != want.ElectionTimeout {
				t.Errorf("node %d has the timeouts %v and %v", i, got.HeartbeatTimeout, got.ElectionTimeout)
			}
		}
	})
}

// A write sent to a leader that then becomes unresponsive waits only for that leader's lease.
func TestWriteForwardedToAHungLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		through := (lead + 1) % 3
		b.mustWrite(through)
		b.isolate(lead)
		began := time.Now()
		b.mustWrite(through)
		if took := time.Since(began); took > 3500*time.Millisecond {
			t.Errorf("the write took %v\n%s", took, b.trace.last(50))
		}
	})
}
