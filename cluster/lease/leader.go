package lease

import (
	"cmp"
	"slices"
	"time"
)

// A Leader is the leader's side of the protocol for one term, and tracks the other members. Each
// term has a new Leader, which is used once the term's first command is applied.
type Leader struct {
	term    uint64
	since   time.Duration // upper bound on when this node became the leader
	node    *Node
	peers   map[string]*peer
	open    uint64 // index of the term's first command
	self    Reading
	off     bool
	rounds  uint64       // Beats sent in this term to all members, so that a re-added member never sees a round twice
	clean   bool         // no other member can hold a valid lease of an earlier term
	prior   confirmation // the last earlier term that this node confirmed
	past    past         // of this node
	applied uint64       // this node's applied index
	stable  uint64
	waiting []write // writes that are not stable yet, ordered by index
}

type peer struct {
	voter      bool
	round      uint64        // round of the last Beat sent
	sent       Reading       // when that Beat was sent
	acked      Reading       // when the last answered Beat was sent
	heard      time.Duration // when its reply arrived; before any reply, when the peer was added
	replied    bool          // the peer has replied in this term
	last       Reply
	index      uint64 // applied index of the process that replied last
	paused     bool   // the peer gets no leases
	revokeSent bool   // the last Beat revoked its leases
	stoppedInc uint64 // start count of a process that has stopped serving, or 0
	done       bool   // none of the peer's processes can hold a lease from an earlier term
	late       bool   // a write waited for its lease to expire, and it has not caught up since
	probation  probation

	until time.Duration // when its latest lease expires, on this node's clock; 0 if it has none
	drops uint64        // incremented whenever the peer is known to hold no lease

	past  past
	known bool // past is known, after the peer's first reply
}

// drop records that the peer holds no lease.
func (p *peer) drop() {
	p.until = 0
	p.drops++
}

// NewLeader returns the Leader for a term that the node has led since the time since, or longer.
// open is the index of the term's first command, which this node has applied. peers maps the IDs of
// the other members, in the configuration committed with that command, to whether they are voters.
// The caller must call Confirm afterward.
func NewLeader(term uint64, node *Node, peers map[string]bool, open uint64, since Reading) *Leader {
	prior, others := node.prior(term)
	l := &Leader{
		term: term, since: since.Boot, node: node, peers: make(map[string]*peer, len(peers)),
		open: open, self: never, prior: prior, past: past{max(prior.at, others), others}, stable: node.stable,
	}
	for id, voter := range peers {
		l.peers[id] = &peer{voter: voter, heard: since.Boot}
	}
	l.Applied(open, since)
	return l
}

// never is a time before the machine booted, so a confirmation at that time proves nothing.
var never = Reading{Boot: -Length}

// Confirm records that this node was the leader of the term at now, and renews the node's own
// lease. The caller must read now first, and then check with Raft that the node is the leader and
// that the term is current.
func (l *Leader) Confirm(now Reading) {
	l.self = now
	l.node.confirm(l.term, "", now)
	since := l.Quorum()
	if until := since.Boot + leaderLength - leaderMargin; !l.off && now.Boot < until {
		l.node.enter(l.term)
		l.node.add(Lease{l.term, l.open, until, since}, l.applied, now)
	}
}

// SetOff disables or enables leases. While they are disabled, the leader neither grants nor holds
// any, and every read must use ReadIndex. Existing leases expire.
func (l *Leader) SetOff(off bool) { l.off = off }

// Quorum returns a time at which the term was current for a majority of the voters, including this
// node. It is based on when the answered Beats were sent. The time of the replies proves nothing,
// because a reply may have been delayed in a queue. Every write acknowledged before the returned
// time is in this node's log, regardless of how the clocks have behaved since.
func (l *Leader) Quorum() Reading {
	at := []Reading{l.self}
	voters := 1
	for _, p := range l.peers {
		if p.voter {
			voters++
			if p.replied {
				at = append(at, p.acked)
			}
		}
	}
	majority := voters/2 + 1
	if len(at) < majority {
		return never
	}
	slices.SortFunc(at, func(a, b Reading) int { return cmp.Compare(b.Boot, a.Boot) })
	return at[majority-1]
}

// Next returns the Beat to send to a member at now, with a lease if the member is eligible. At most
// one Beat may be in flight per member. ok is false if to is not a member.
func (l *Leader) Next(to string, now Reading) (b Beat, ok bool) {
	p := l.peers[to]
	if p == nil {
		return Beat{}, false
	}
	l.rounds++
	p.round, p.sent = l.rounds, now
	p.revokeSent = p.paused
	return Beat{
		Term: l.term, Round: p.round, Index: l.applied, Wait: !l.off || len(l.waiting) > 0, Stable: l.stable,
		Revoke: p.paused, Grant: l.grant(p, now),
	}, true
}

// grant computes a lease from a member's latest reply.
func (l *Leader) grant(p *peer, now Reading) Grant {
	since := l.Quorum().Boot
	if !l.eligible(p, now) || now.Boot >= since+Length-Margin {
		return Grant{}
	}
	length := Length - max(0, p.heard-since)
	p.until = max(p.until, p.heard+length)
	return Grant{Asked: p.last.Now, Inc: p.last.Inc, Length: length, Index: l.applied}
}

// eligible reports whether a member may get a lease. A lagging member gets none, because it could
// not use the lease and every write would wait for it.
func (l *Leader) eligible(p *peer, now Reading) bool {
	if l.off || p.paused || p.late || !l.near(p) {
		return false
	}
	if p.probation.until != 0 {
		return false
	}
	return len(l.waiting) == 0 || p.index >= l.waiting[0].index || now.Boot-l.waiting[0].at < Silence/2
}

// near reports whether a member has replied, is not shutting down and is not far behind.
func (l *Leader) near(p *peer) bool {
	return p.replied && p.stoppedInc == 0 && p.index+near >= l.applied
}

// Answer handles the reply to the Beat of the given round, received at now. It returns false and
// changes nothing if the reply is for another term or an earlier round, or comes from an earlier
// process of the member. first is true if the member has just become eligible for its first lease,
// in which case the caller should send it a Beat immediately.
func (l *Leader) Answer(from string, round uint64, r Reply, now Reading) (counts, first bool) {
	p := l.peers[from]
	if p == nil || r.Term != l.term || round != p.round || r.Inc < p.last.Inc {
		return false, false
	}
	l.reviewProbation(p, now.Boot)
	if r.Inc > p.last.Inc { // the process that held the leases has exited
		p.drop()
		p.index = 0
	}
	first = p.until == 0
	p.acked, p.heard, p.replied, p.done, p.last = p.sent, now.Boot, true, true, r
	p.index = max(p.index, r.Applied)
	if r.Inc > p.stoppedInc {
		p.stoppedInc = 0
	}
	if r.Applied >= l.open {
		p.note(l.pastOf(r, now.Boot))
	}
	if p.index >= l.stable {
		p.late = false
	}
	if p.revokeSent {
		p.drop()
	}
	return true, first && l.eligible(p, now)
}

// Goodbye records that the member's process with start count inc has stopped serving. term is that
// process's Raft term. The message may be delayed, so the member's next process may already hold a
// lease from an earlier term, or lead such a term, unless term shows that its Raft had already
// moved past them.
func (l *Leader) Goodbye(id string, inc, term uint64) {
	if p := l.peers[id]; p != nil && inc >= p.last.Inc {
		p.stoppedInc = inc
		p.done = p.done || term >= l.term
		p.drop()
	}
}

// Leads reports whether this node has certainly applied every write acknowledged before asked. The
// proof is either its lease or a majority that has confirmed its term since then. A caller that
// waits for this should send Beats.
func (l *Leader) Leads(asked, now Reading) bool {
	return !l.off && l.node.leases.Fault(now, l.applied) == nil || l.Quorum().Boot >= asked.Boot
}
