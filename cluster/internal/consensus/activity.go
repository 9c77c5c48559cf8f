package consensus

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// slowCall is the duration from which a call of the log or the state machine counts as slow.
	slowCall = time.Second
	// slowDiskSync is the sync time from which a disk counts as slow. An append can wait for seven syncs of a
	// compaction, so on such a disk it may take seconds.
	slowDiskSync = 125 * time.Millisecond
	// slowCallRetention is how long a node counts as busy after a slow append.
	slowCallRetention = 10 * time.Second
)

// A callTimer observes a function that one goroutine calls at a time.
type callTimer struct {
	began    atomic.Pointer[time.Time] // nil between calls
	lastSlow atomic.Pointer[time.Time] // the end of the last call, or nil if it was fast
}

func (c *callTimer) begin() {
	now := time.Now()
	c.began.Store(&now)
}

func (c *callTimer) end() {
	var ended *time.Time
	if c.isSlow() {
		ended = new(time.Now())
	}
	c.lastSlow.Store(ended)
	c.began.Store(nil)
}

// isSlow reports whether a slow call is in progress.
func (c *callTimer) isSlow() bool {
	began := c.began.Load()
	return began != nil && time.Since(*began) >= slowCall
}

func (c *callTimer) wasSlow() bool {
	ended := c.lastSlow.Load()
	return ended != nil && time.Since(*ended) < slowCallRetention
}

type timedFSM struct {
	raft.BatchingFSM
	calls *callTimer
}

// ApplyBatch implements raft.BatchingFSM.
func (f timedFSM) ApplyBatch(logs []*raft.Log) []any {
	f.calls.begin()
	defer f.calls.end()
	return f.BatchingFSM.ApplyBatch(logs)
}

// WaitsForApply reports whether the state machine has been applying the same entries for a second.
func (n *Raft) WaitsForApply() bool { return n.applies.isSlow() }

// WaitsForDisk reports whether the current or a recent append to the log has taken a second.
func (n *Raft) WaitsForDisk() bool { return n.appends.isSlow() || n.appends.wasSlow() }

// HasSlowDisk reports whether Raft's last completed writes were slow.
func (n *Raft) HasSlowDisk() bool {
	return n.appends.lastSlow.Load() != nil || n.SyncTime() >= slowDiskSync
}

// SyncTime estimates how long the disk has taken for a sync in Raft's last writes.
func (n *Raft) SyncTime() time.Duration { return n.timer.writeTime() / 2 }

// AwaitCommit makes Transferred count the replication of the entries that are in the log now. Later entries
// do not count, because a minority could accept them forever.
func (n *Raft) AwaitCommit() { n.awaited.Store(n.LastIndex()) }

// noteReplicated records that a member has stored the entries from index first.
func (n *Raft) noteReplicated(member raft.ServerID, first uint64) {
	awaited := n.awaited.Load()
	if first <= awaited && n.CommitIndex() < awaited && slices.Contains(n.Voters(), string(member)) {
		n.replicated.Add(1)
	}
}

// Transferred returns counters of the work that precedes applying an entry: the requests that have brought a
// voter closer to the awaited commit, and the bytes of snapshots that were stored or read.
func (n *Raft) Transferred() (requests, snapshotBytes uint64) {
	return n.replicated.Load(), n.snapshotBytes.Load()
}
