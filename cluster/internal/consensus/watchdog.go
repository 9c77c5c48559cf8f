package consensus

import (
	"cmp"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// Raft votes, leads and writes its log in one goroutine. If that goroutine hangs, the node makes no
// progress but reports no error. A leader's Raft heartbeats run in separate goroutines and
// continue, so the other members do not elect a new leader. The node therefore probes Raft's main
// goroutine every second.
const (
	// probeRaftEvery is the interval between probes.
	probeRaftEvery = time.Second
	// raftBusyAfter is how long a probe may take before a warning is logged. Even a slow disk
	// completes a write in that time.
	raftBusyAfter = 10 * time.Second
	// leaderStallTimeout is how long Raft may hang on a leader before the process exits. No client
	// can write during that time, although another node could lead. It is six times the limit for a
	// disk write (raftstore.WriteLimit).
	leaderStallTimeout = 30 * time.Second
	// followerStallTimeout is the same limit for other nodes. It is longer, because a restart does
	// not help while a disk hangs. Linux tries a disk command six times, for 30 seconds each,
	// before it succeeds or fails, and this limit is more than three times that.
	followerStallTimeout = 10 * time.Minute
)

// probeRaft sends a request that Raft's main goroutine handles itself as follower, candidate and
// leader: bootstrapping a cluster without members. Raft rejects it immediately, without writing or
// sending anything. The returned channel is closed when Raft responds.
func (n *Raft) probeRaft() <-chan struct{} {
	answered := make(chan struct{})
	n.work.Go(func() { // returns at the latest when Raft stops
		_ = n.BootstrapCluster(raft.Configuration{}).Error()
		close(answered)
	})
	return answered
}

// watchRaft stops the node if Raft hangs for too long. Only one probe is outstanding at a time.
func (n *Raft) watchRaft() {
	var s stallTimer
	answered := n.probeRaft()
	for sleep.For(n.ctx, probeRaftEvery) {
		select {
		case <-answered:
			if s.unresponsive >= raftBusyAfter {
				n.cfg.Logger.Info("Raft's main goroutine is responding again", "after", s.unresponsive)
			}
			s = stallTimer{}
			answered = n.probeRaft()
		default:
			s.tick(n.cfg.Applied() + n.snapshotBytes.Load())
			if s.unresponsive == raftBusyAfter {
				n.cfg.Logger.Warn("Raft's main goroutine is not responding: it is waiting for the disk or installing a snapshot", "for", s.unresponsive)
			}
			if n.mayAllWaitForApply() {
				s.stalled = 0
			}
			limit := cmp.Or(n.cfg.StallTimeout, stallTimeout(n.State() == raft.Leader && !n.WaitsForApply()))
			if s.stalled >= limit {
				n.cfg.Fail(fmt.Errorf("the Raft main goroutine has not responded for %v", limit))
			}
		}
		n.cfg.Unresponsive(s.unresponsive)
	}
}

// mayAllWaitForApply reports whether Raft waits for entries that no other node is known to have applied. Exiting would
// then end the reads on all nodes at once, and each would only begin the same entries again.
func (n *Raft) mayAllWaitForApply() bool {
	return n.WaitsForApply() && n.cfg.OthersApplied() < n.CommitIndex()
}

// A stallTimer measures how long Raft's main goroutine has not responded. It counts only seconds in
// which this process was running: a period in which the process was stopped or the machine
// suspended counts as one second, and a process that gets little CPU time counts fewer seconds.
type stallTimer struct {
	unresponsive time.Duration // time without a response
	stalled      time.Duration // time without a response and without progress
	progress     uint64        // the last progress value seen
}

// tick counts one second without a response. Raft also does not respond while it receives a
// snapshot or applies many entries, but progress changes in those cases.
func (s *stallTimer) tick(progress uint64) {
	s.unresponsive += probeRaftEvery
	s.stalled += probeRaftEvery
	if progress != s.progress {
		s.progress, s.stalled = progress, 0
	}
}

// stallTimeout returns how long Raft may hang.
func stallTimeout(leads bool) time.Duration {
	if leads {
		return leaderStallTimeout
	}
	return followerStallTimeout
}

// countedSnapshots is a snapshot store that counts the bytes written and read.
type countedSnapshots struct {
	raft.SnapshotStore
	copied *atomic.Uint64
}

// Create implements raft.SnapshotStore.
func (s countedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, t)
	if err != nil {
		return nil, err
	}
	return countedSink{sink, s.copied}, nil
}

// Open implements raft.SnapshotStore.
func (s countedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, countedSource{r, s.copied}, nil
}

type countedSink struct {
	raft.SnapshotSink
	copied *atomic.Uint64
}

// Write implements io.Writer.
func (s countedSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	s.copied.Add(uint64(n))
	return n, err
}

type countedSource struct {
	io.ReadCloser
	copied *atomic.Uint64
}

// Read implements io.Reader.
func (s countedSource) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	s.copied.Add(uint64(n))
	return n, err
}
