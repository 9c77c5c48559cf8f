package cluster

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

// While a voter resyncs, the cluster tolerates one failure less. The leader therefore promotes it as soon
// as it has the resync entry, and the node reports ready only then, so that a rolling restart waits.

// voteTimeout bounds the wait for that promotion, which the leader may have reasons not to make.
const voteTimeout = 3 * promoteAfter

var errNoVote = errors.New("the node has resynced, and waits to be a voter again")

// A formerVoter is the leader's record of a voter that it has demoted for a resync.
type formerVoter struct {
	index uint64        // of the resync entry
	since time.Duration // earlier replies may come from the process that had the old files
}

// hasResynced reports whether the member has applied its resync entry.
func (f formerVoter) hasResynced(m lease.Member) bool {
	return f.index > 0 && m.Heard > f.since && m.Last.Applied >= f.index
}

// A voteWait keeps a resynced node from being ready. The zero value does not wait.
type voteWait struct {
	pending  atomic.Bool
	deadline atomic.Int64 // boot time in ns; 0 until the node could serve
}

// check is called whenever the node is otherwise ready. With an odd number of voters, no promotion is due.
func (w *voteWait) check(n *Node) error {
	if !w.pending.Load() {
		return nil
	}
	now, voters := n.clock.Boot(), n.raft.Voters()
	w.deadline.CompareAndSwap(0, int64(now+voteTimeout))
	due := len(voters)%2 == 0 && !slices.Contains(voters, n.id) && !n.IsNonVoter()
	if due && int64(now) < w.deadline.Load() {
		return errNoVote
	}
	w.pending.Store(false)
	return nil
}
