package consensus

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// An election needs eight sequential disk writes: the candidate, and then each voter, stores the
// term in one transaction and the vote in three. On a slow disk every election would hit Raft's
// fixed timeouts before it is won, so the node adapts them.
const (
	// electionWrites is how many writes the election timeout must cover, with a margin.
	electionWrites = 10
	// voterWrites is how many writes a node that has voted waits for the winner. Other voters
	// may have been asked three writes later.
	voterWrites = 4
	// maxElectionTimeout bounds both timeouts. A leadership transfer can take two election
	// timeouts, and must end within TransferLimit.
	maxElectionTimeout = 4 * time.Second
	// slowElectionTimeout is the bound after a failed election, on a disk that needs more than maxElectionTimeout.
	slowElectionTimeout = 20 * time.Second
	// maxDoublings is more than any timeout needs to reach maxElectionTimeout.
	maxDoublings = 10
	// startupFactor multiplies the timeouts until the first contact with a leader, so that
	// nodes that start together do not start elections against each other.
	startupFactor = 3
)

// An electionTimer collects what Raft's timeouts depend on. Safe for concurrent use.
type electionTimer struct {
	changed chan struct{} // wakes adaptTimeouts

	mu        sync.Mutex
	writes    [2]time.Duration // guarded by mu; the durations of Raft's last two writes
	term      uint64           // guarded by mu; the last one that Raft has stored
	led       uint64           // guarded by mu; the last term whose leader has reached this node
	elections int              // guarded by mu; the terms that have begun since then
}

func newElectionTimer() *electionTimer { return &electionTimer{changed: make(chan struct{}, 1)} }

// wrote records a write of Raft that began at start and has just ended.
func (e *electionTimer) wrote(start time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.writes = [2]time.Duration{time.Since(start), e.writes[0]}
	nudge(e.changed)
}

// writeTime returns how long a write of Raft takes. A single slow write does not count.
func (e *electionTimer) writeTime() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return min(e.writes[0], e.writes[1])
}

// entered records Raft's term. The first call reports the term that was on the disk.
func (e *electionTimer) entered(term uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.term > 0 && term > e.term {
		e.elections++
	}
	e.term = term
}

// MetLeader reports that the leader of a term has reached this node, or is this node.
func (n *Raft) MetLeader(term uint64) {
	e := n.timer
	e.mu.Lock()
	defer e.mu.Unlock()
	if term > e.led && term >= e.term {
		e.led, e.elections = term, 0
		nudge(e.changed)
	}
}

// timeouts returns the Raft timeouts to use now. With fast disks they are the configured ones. The
// heartbeat timeout grows only during an election, so that a leader failure is always detected
// equally fast.
//
// This node's own write latency predicts the duration of an election if all disks are alike.
// Another node's disk may be slower, so the timeouts also double with each failed election.
// Pre-votes keep a partitioned node's term, and therefore its timeouts, from growing.
func (e *electionTimer) timeouts(config *raft.Config, startup time.Duration) (heartbeat, election time.Duration) {
	write := e.writeTime()
	e.mu.Lock()
	defer e.mu.Unlock()
	heartbeat, election = config.HeartbeatTimeout, config.ElectionTimeout
	if e.led == 0 {
		heartbeat, election = startup*heartbeat, startup*election
	}
	doublings := min(max(e.elections-1, 0), maxDoublings)
	limit := maxElectionTimeout
	if doublings > 0 {
		limit = max(limit, min(electionWrites*write, slowElectionTimeout))
	}
	extend := func(timeout, writes time.Duration) time.Duration {
		return max(timeout, min(max(timeout, writes*write)<<doublings, limit))
	}
	if e.elections > 0 {
		heartbeat = extend(heartbeat, voterWrites)
	}
	return heartbeat, extend(election, electionWrites)
}

// adaptTimeouts keeps Raft's timeouts up to date and punctual until the node stops. startup is the
// factor with which Raft was started. A node that is the only voter drops it: Raft checks a shortened
// heartbeat timeout immediately, so that the node elects itself without waiting.
func (n *Raft) adaptTimeouts(startup time.Duration) {
	if n.isSoleVoter() {
		startup = 1
	}
	for {
		old := n.ReloadableConfig()
		next := old
		next.HeartbeatTimeout, next.ElectionTimeout = n.timer.timeouts(n.cfg.Raft, startup)
		if n.State() != raft.Follower {
			// A leader sends ten heartbeats per timeout, and steps down if they are further apart than its lease.
			next.HeartbeatTimeout = min(next.HeartbeatTimeout, startupFactor*n.cfg.Raft.HeartbeatTimeout)
		}
		if n.isSoleVoter() && n.isResyncing() {
			next.HeartbeatTimeout, next.ElectionTimeout = resyncTimeout, resyncTimeout
		}
		if next != old {
			n.setTimeouts(next)
		}
		select {
		case <-n.timer.changed:
		case <-time.After(min(n.checkLeader(next), maxElectionTimeout)):
		case <-n.ctx.Done():
			return
		}
	}
}

// checkLeader makes Raft notice a silent leader as soon as the heartbeat timeout has passed, and
// returns when to check again. By itself, Raft looks only once in one to two timeouts. It looks
// immediately when the timeout is lowered.
func (n *Raft) checkLeader(current raft.ReloadableConfig) time.Duration {
	if _, leader := n.LeaderWithID(); leader == "" || n.State() != raft.Follower {
		return current.HeartbeatTimeout
	}
	if left := current.HeartbeatTimeout - time.Since(n.LastContact()); left > 0 {
		return left
	}
	longer := current
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	n.setTimeouts(longer)
	n.setTimeouts(current)
	return current.HeartbeatTimeout
}

func (n *Raft) setTimeouts(c raft.ReloadableConfig) {
	if err := n.ReloadConfig(c); err != nil {
		n.cfg.Logger.Error("cannot set Raft's timeouts", "err", err)
	}
}

// isSoleVoter reports whether this node is the only voter.
func (n *Raft) isSoleVoter() bool { return slices.Equal(n.Voters(), []string{n.id}) }

// Voters returns the IDs of the voters in Raft's latest configuration.
func (n *Raft) Voters() (ids []string) {
	for _, s := range n.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// timedLog reports the duration of appends to an electionTimer. An append to the journal counts
// double, because it takes one sync, and each write of an election takes two.
type timedLog struct {
	raft.LogStore
	timer      *electionTimer
	hasJournal func() bool
	calls      *callTimer
}

// StoreLog implements raft.LogStore.
func (s timedLog) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s timedLog) StoreLogs(logs []*raft.Log) error {
	s.calls.begin()
	defer s.calls.end()
	start := time.Now()
	err := s.LogStore.StoreLogs(logs)
	if s.hasJournal() {
		start = start.Add(-time.Since(start))
	}
	s.timer.wrote(start)
	return err
}

// timedVars does the same for term and vote, and reports the term.
type timedVars struct {
	raft.StableStore
	timer *electionTimer
}

// Set implements raft.StableStore.
func (s timedVars) Set(key, val []byte) error {
	defer s.timer.wrote(time.Now())
	return s.StableStore.Set(key, val)
}

// SetUint64 implements raft.StableStore.
func (s timedVars) SetUint64(key []byte, val uint64) error {
	defer s.timer.wrote(time.Now())
	if string(key) == VarTerm {
		s.timer.entered(val)
	}
	return s.StableStore.SetUint64(key, val)
}
