package consensus

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// A leadership transfer asks the goroutine that replicates to the successor to catch up, through a queue of
// length one. A transfer that times out leaves its request there. The next one then waits for the queue without
// a timeout. If the term ends first, Raft rejects all writes whenever this node leads (hashicorp/raft#696).

// drainRounds is how often a member must catch up after a failed transfer. The queue is not visible, but each
// time Raft empties it with a chance of at least a half.
const drainRounds = 8

var errNotReplicating = errors.New("replication to the successor has not recovered since the last attempt")

// successors tracks to which members leadership may be transferred. Safe for concurrent use.
type successors struct {
	mu      sync.Mutex
	members map[raft.ServerID]*successor // guarded by mu
}

// A successor is the state of the replication to a member in one term.
type successor struct {
	term       uint64
	stored     uint64 // the last index that it has acknowledged
	goal       uint64 // the index at which it has caught up again
	catchingUp bool   // a transfer is waiting for it
	roundsLeft int    // until the next transfer
}

// update calls f with a member's state, unless the term is over.
func (s *successors) update(id raft.ServerID, term uint64, f func(*successor)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.members[id]; m == nil || m.term < term {
		s.members[id] = &successor{term: term}
	}
	if m := s.members[id]; m.term == term {
		f(m)
	}
}

// noteAccepted records that a member has accepted a request other than a heartbeat.
func (n *Raft) noteAccepted(id raft.ServerID, r *raft.AppendEntriesRequest) {
	n.successors.update(id, r.Term, func(m *successor) {
		m.stored = r.PrevLogEntry + uint64(len(r.Entries))
		if m.roundsLeft > 0 && m.stored >= m.goal {
			m.roundsLeft--
			m.goal = n.LastIndex()
		}
	})
}

// TimeoutNow implements raft.Transport. A transfer that gets this far has left nothing in the queue.
func (t guardedTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	t.n.successors.update(id, t.n.CurrentTerm(), func(m *successor) { m.catchingUp = false })
	return t.Transport.TimeoutNow(id, target, args, resp)
}

// A futureFunc is a raft.Future that does its work when it is awaited.
type futureFunc func() error

// Error implements raft.Future.
func (f futureFunc) Error() error { return f() }

// LeadershipTransferToServer is like Raft's, but refuses a member whose queue may be full. The transfer begins
// when the future is awaited.
func (n *Raft) LeadershipTransferToServer(id raft.ServerID, address raft.ServerAddress) raft.Future {
	return futureFunc(func() error {
		term := n.CurrentTerm()
		allowed := false
		n.successors.update(id, term, func(m *successor) {
			allowed = !m.catchingUp && m.roundsLeft == 0
			m.catchingUp = m.catchingUp || allowed
		})
		if !allowed {
			return errNotReplicating
		}
		err := n.Raft.LeadershipTransferToServer(id, address).Error()
		n.successors.update(id, term, func(m *successor) {
			if m.catchingUp && !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				m.roundsLeft = drainRounds
				m.goal = n.LastIndex()
			}
			m.catchingUp = false
		})
		return err
	})
}

// LeadershipTransfer calls LeadershipTransferToServer for the voter with the longest log, whom Raft would choose too.
func (n *Raft) LeadershipTransfer() raft.Future {
	others := slices.DeleteFunc(n.Voters(), func(id string) bool { return id == n.id })
	if len(others) == 0 {
		return futureFunc(func() error { return errors.New("there is no other voter") })
	}
	stored := func(id string) (index uint64) {
		n.successors.update(raft.ServerID(id), n.CurrentTerm(), func(m *successor) { index = m.stored })
		return index
	}
	id := slices.MaxFunc(others, func(a, b string) int { return cmp.Compare(stored(a), stored(b)) })
	return n.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id))
}
