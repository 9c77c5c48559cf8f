package consensus

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// The followers notice a failed leader almost simultaneously, and Raft would often need a second
// election timeout: the first candidate's pre-vote is refused by members that still have a leader,
// the second may lack entries, and two that start together split the vote. A candidate therefore
// waits briefly for the others' requests, and the best one goes first. Only messages are delayed and
// repeated, so to Raft this looks like a slow network.

// rivals holds the recent pre-vote requests of the other candidates. Safe for concurrent use.
type rivals struct {
	ctx    context.Context
	voters func() []string
	timer  *electionTimer
	// spread is how much later than this node another follower may notice the failure: twice the
	// longest interval between Raft's heartbeats.
	spread time.Duration

	mu      sync.Mutex
	last    map[raft.ServerID]rival // guarded by mu
	changed chan struct{}           // guarded by mu; closed and replaced at each request
}

type rival struct {
	*raft.RequestPreVoteRequest
	at time.Time
}

func newRivals(ctx context.Context, voters func() []string, timer *electionTimer, heartbeat time.Duration) *rivals {
	return &rivals{
		ctx: ctx, voters: voters, timer: timer, changed: make(chan struct{}),
		spread: 2 * heartbeat / 5, last: map[raft.ServerID]rival{},
	}
}

// saw records an incoming request, and forgets those that no election can still need.
func (r *rivals) saw(request *raft.RequestPreVoteRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(_ raft.ServerID, o rival) bool { return time.Since(o.at) > maxElectionTimeout })
	r.last[raft.ServerID(request.ID)] = rival{request, time.Now()}
	close(r.changed)
	r.changed = make(chan struct{})
}

// recent returns the voters' requests for term that arrived after since. A member that has lost its
// vote may not know that yet, and cannot win.
func (r *rivals) recent(voters []string, term uint64, since time.Time) (_ map[raft.ServerID]rival, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := maps.Clone(r.last)
	maps.DeleteFunc(found, func(id raft.ServerID, o rival) bool {
		return o.Term != term || o.at.Before(since) || !slices.Contains(voters, string(id))
	})
	return found, r.changed
}

// ask calls send, which asks voter for a pre-vote and fills in response. A voter that refuses and then
// becomes a candidate is asked again.
func (r *rivals) ask(voter raft.ServerID, own *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse, send func() error) error {
	began := time.Now()
	if err := send(); err != nil || response.Term > own.Term {
		return err
	}
	roundTrip := min(time.Since(began), r.spread)
	others := r.await(own.Term, began)
	if o, ok := others[voter]; ok && !response.Granted && !o.at.Before(began) {
		if err := send(); err != nil {
			return err
		}
	}
	if better := countBetter(others, own); response.Granted && better > 0 {
		// Each better candidate gets a turn to store its term and vote and to reach this node, because
		// the best one may be unable to win.
		turn := r.spread/2 + roundTrip + voterWrites*r.timer.writeTime()
		sleep.For(r.ctx, min(time.Duration(better)*turn, maxElectionTimeout/2))
	}
	return nil
}

// await returns the requests for term that arrive within spread of began. It returns as soon as it has
// those of all voters except this node and the failed leader.
func (r *rivals) await(term uint64, began time.Time) map[raft.ServerID]rival {
	ctx, cancel := context.WithDeadline(r.ctx, began.Add(r.spread))
	defer cancel()
	voters := r.voters()
	for {
		others, changed := r.recent(voters, term, began.Add(-r.spread))
		if len(others) >= len(voters)-2 {
			return others
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return others
		}
	}
}

// countBetter counts the candidates that have a later log, or the same log and a higher ID.
func countBetter(others map[raft.ServerID]rival, own *raft.RequestPreVoteRequest) (count int) {
	for _, o := range others {
		if cmp.Or(cmp.Compare(o.LastLogTerm, own.LastLogTerm), cmp.Compare(o.LastLogIndex, own.LastLogIndex), bytes.Compare(o.ID, own.ID)) > 0 {
			count++
		}
	}
	return count
}
