package cluster

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The followers notice a failed leader almost simultaneously, and Raft would often need a second
// election timeout: the first candidate's pre-vote is refused by members that still have a leader,
// the second may lack entries, and two that start together split the vote. A candidate therefore
// waits briefly for the others' requests, and the best one goes first. Only messages are delayed and
// repeated, so to Raft this looks like a slow network.

// rivals holds the recent pre-vote requests of the other candidates. Safe for concurrent use.
type rivals struct {
	n *Node
	// spread is how much later than this node another follower may notice the failure: twice the
	// longest interval between Raft's heartbeats.
	spread time.Duration
	count  watermark // of all requests

	mu   sync.Mutex
	last map[raft.ServerID]rival // guarded by mu
}

type rival struct {
	*raft.RequestPreVoteRequest
	at time.Time
}

func newRivals(n *Node, config *raft.Config) *rivals {
	return &rivals{n: n, spread: 2 * config.HeartbeatTimeout / 5, last: map[raft.ServerID]rival{}}
}

// saw records an incoming request.
func (r *rivals) saw(request *raft.RequestPreVoteRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last[raft.ServerID(request.ID)] = rival{request, time.Now()}
	r.count.Raise(r.count.Load() + 1)
}

// recent returns the requests for term that arrived after since.
func (r *rivals) recent(term uint64, since time.Time) map[raft.ServerID]rival {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := maps.Clone(r.last)
	maps.DeleteFunc(found, func(_ raft.ServerID, o rival) bool { return o.Term != term || o.at.Before(since) })
	return found
}

// ask calls send, which asks voter for a pre-vote and fills in response. A voter that refuses and then
// becomes a candidate is asked again.
func (r *rivals) ask(voter raft.ServerID, own *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse, send func() error) error {
	began := time.Now()
	if err := send(); err != nil || response.Term > own.Term {
		return err
	}
	others := r.await(own.Term, began)
	if o, ok := others[voter]; ok && !response.Granted && !o.at.Before(began) {
		if err := send(); err != nil {
			return err
		}
	}
	if response.Granted && anyBetter(others, own) {
		// That candidate must store its term and vote first. The wait is bounded, because it may be
		// unable to win.
		sleep(r.n.ctx, min(r.spread/2+voterWrites*r.n.timer.writeTime(), maxElectionTimeout/2))
	}
	return nil
}

// await returns the requests for term that arrive within spread of began. It returns as soon as it has
// those of all voters except this node and the failed leader.
func (r *rivals) await(term uint64, began time.Time) map[raft.ServerID]rival {
	ctx, cancel := context.WithDeadline(r.n.ctx, began.Add(r.spread))
	defer cancel()
	expected := len(r.n.voters()) - 2
	for {
		seen := r.count.Load()
		others := r.recent(term, began.Add(-r.spread))
		if len(others) >= expected || r.count.Wait(ctx, seen+1) != nil {
			return others
		}
	}
}

// anyBetter reports whether another candidate has a later log, or the same log and a higher ID.
func anyBetter(others map[raft.ServerID]rival, own *raft.RequestPreVoteRequest) bool {
	for _, o := range others {
		if cmp.Or(cmp.Compare(o.LastLogTerm, own.LastLogTerm), cmp.Compare(o.LastLogIndex, own.LastLogIndex), bytes.Compare(o.ID, own.ID)) > 0 {
			return true
		}
	}
	return false
}
