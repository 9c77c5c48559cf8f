package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// sampleEvery is how often progress is measured. Stalls are counted in samples, so that a pause of the
	// whole process counts as one.
	sampleEvery = time.Second
	// reportStallAfter is how long work must wait without progress to count as a stall.
	reportStallAfter = 5 * time.Second
)

var errBehind = errors.New("this node is behind the leader")

// A Stall describes a node that has writes or log entries to finish, and makes no progress.
type Stall struct {
	// For is its duration, or 0 if the node makes progress or has nothing to do.
	For time.Duration
	// BlocksWrites is set if the node leads, or has stepped down and knows no successor.
	BlocksWrites bool
	// WritesHang is set if writes hang outside the log. That outlasts the node's leadership.
	WritesHang bool
	// SlowDisk is set if the node waits for its disk.
	SlowDisk bool
	// Cause says what the node is waiting for.
	Cause string
}

// A stallMeter measures for how long this node has had work and made no progress.
type stallMeter struct {
	n            *Node
	proposed     atomic.Int64  // commands that Raft has neither applied nor rejected
	announced    atomic.Uint64 // the leader's applied index in its last heartbeat
	anyAnnounced atomic.Uint64 // another node's applied index, even a leader's that a blocked Raft does not know
	last         atomic.Pointer[progressSample]
	writes       writeMeter
	lag          followerLag
	ledUntil     atomic.Int64 // boot time in ns at which its last term as leader ended
}

type progressSample struct {
	applied, requests, snapshotBytes uint64

	waiting bool
	copying bool          // snapshotBytes has changed
	behind  time.Duration // for how long it has waited without applying anything
	stalled time.Duration // the same without any progress
}

func newStallMeter(n *Node) *stallMeter {
	m := &stallMeter{n: n, writes: writeMeter{n: n}}
	m.last.Store(new(progressSample))
	return m
}

func (m *stallMeter) run() {
	for sleep.For(m.n.ctx, sampleEvery) {
		m.sample()
		m.writes.sample()
	}
}

func (m *stallMeter) sample() {
	last := m.last.Load()
	next := &progressSample{applied: m.n.applied.Load(), waiting: m.isWaiting()}
	next.requests, next.snapshotBytes = m.n.raft.Transferred()
	next.copying = next.snapshotBytes != last.snapshotBytes
	defer m.last.Store(next)
	if !last.waiting || !next.waiting || next.applied != last.applied {
		m.n.raft.AwaitCommit()
		return
	}
	next.behind = last.behind + sampleEvery
	// One sample is not enough, because each failing transfer delivers its first bytes.
	receivesSnapshot := last.copying && next.copying && m.n.lead.Load() == nil
	if next.requests == last.requests && !receivesSnapshot {
		next.stalled = last.stalled + sampleEvery
	}
}

// isWaiting reports whether this node has work to finish.
func (m *stallMeter) isWaiting() bool {
	n := m.n
	if l := n.lead.Load(); l != nil {
		uncommitted := n.raft.CommitIndex() < n.raft.LastIndex()
		unacknowledged := n.stable.Load() < n.applied.Load()
		return !l.isOpen() || m.proposed.Load() > 0 || uncommitted || unacknowledged
	}
	if m.follows() {
		return n.applied.Load() < m.announced.Load()
	}
	return m.isLastLeader() && m.last.Load().stalled >= stallLimit // an election alone does not end a stall
}

// isLastLeader reports whether this node leads, or has stepped down and knows no successor.
func (m *stallMeter) isLastLeader() bool {
	return m.n.lead.Load() != nil || (m.n.stepDowns.isRecent(m.n.clock.Boot()) && !m.follows())
}

// duration returns how long the current stall has lasted, or 0.
func (m *stallMeter) duration() time.Duration {
	if hung := m.writes.duration(); hung >= reportStallAfter {
		return max(hung, m.logStall())
	}
	return m.logStall()
}

// logStall is like duration, for log entries only.
func (m *stallMeter) logStall() time.Duration {
	last := m.last.Load()
	if last.stalled < reportStallAfter || last.applied != m.n.applied.Load() {
		return 0
	}
	return last.stalled
}

// blocksTransfer reports whether entries have stopped committing. It notices that between two comparisons of the voters.
func (m *stallMeter) blocksTransfer() bool {
	return m.last.Load().stalled >= compareEvery/2 && m.n.raft.CommitIndex() < m.n.raft.LastIndex()
}

func (m *stallMeter) status() Stall {
	s := Stall{For: m.duration()}
	if s.For == 0 {
		return s
	}
	s.BlocksWrites = m.isLastLeader()
	s.WritesHang = m.logStall() == 0 && m.writes.duration() >= reportStallAfter
	switch {
	case s.WritesHang:
		s.Cause = "writes hang in its process or in its audit log"
	case m.n.raft.WaitsForApply():
		s.Cause = "it is still applying a log entry"
	case m.n.raft.WaitsForDisk():
		s.SlowDisk = true
		s.Cause = "its disk is slow"
	case s.BlocksWrites:
		s.Cause = "too few voters confirm log entries"
	default:
		s.Cause = "heartbeats arrive, but log entries do not"
	}
	return s
}

// followerError returns an error if this node is a follower that applies nothing. A stalled leader can still serve reads.
func (m *stallMeter) followerError() error {
	last := m.last.Load()
	if last.behind < reportStallAfter || last.applied != m.n.applied.Load() || m.isLastLeader() {
		return nil
	}
	return fmt.Errorf("%w: %s", errBehind, cmp.Or(m.status().Cause, "it is catching up"))
}

// AwaitProgress waits until this node is idle, has applied an entry, or has a Stall in its Status. A check
// that calls it first does not miss a stall that has only just begun.
func (n *Node) AwaitProgress(ctx context.Context) {
	ctx, cancel := n.withTimeout(ctx, reportStallAfter+2*sampleEvery)
	defer cancel()
	applied := n.applied.Load()
	for (n.stall.isWaiting() || n.stall.writes.duration() > 0) && n.applied.Load() == applied && n.stall.duration() == 0 {
		if !sleep.For(ctx, leasePollInterval) {
			return
		}
	}
}
