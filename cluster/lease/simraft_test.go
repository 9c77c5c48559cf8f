package lease_test

import (
	"math/bits"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

// config is a cluster membership; sets of nodes are bit masks.
type config struct {
	index           int // of its log entry
	voters, members uint64
}

func (c *config) voter(i int) bool  { return c.voters>>i&1 == 1 }
func (c *config) member(i int) bool { return c.members>>i&1 == 1 }

// entry is a log entry. cfg is the configuration in force from it on, so the last entry's
// cfg is the latest configuration and log[commit-1].cfg the committed one.
type entry struct {
	term     int
	cfg      *config
	restored bool // it is a snapshot that replaces the state
}

type role int

const (
	follower role = iota
	candidate
	leader
)

// A node is a process on a machine of its own.
type node struct {
	s  *sim
	id int

	// Durable: term, vote and log, and the start counter.
	term, votedFor int
	log            []entry
	inc            int

	rate, offset float64 // local clock = real × rate + offset

	down        bool
	pausedUntil float64
	backlog     []func() // messages that came while it was paused

	// Raft, volatile.
	role            role
	votes           uint64
	commit, applied int
	timer           float64 // local time at which the election timer fires
	lastContact     float64 // local time of the leader's last append
	match           []int   // as the leader: replicated up to here, by node
	noticed         config  // the log's configuration at the last check

	// The lease protocol, volatile.
	lease *lease.Node
	leadership

	// confirmed is when it last confirmed a term, in real time.
	confirmed map[uint64]float64
}

func (n *node) local() float64 { return n.s.now*n.rate + n.offset }

func (n *node) reading() lease.Reading {
	return lease.Reading{Boot: time.Duration(n.local() * float64(time.Millisecond)), Wall: int64(n.s.now)}
}

func (n *node) running() bool { return !n.down && n.pausedUntil <= n.s.now }

// deliver hands a message to the node: dropped when down, kept when paused.
func (n *node) deliver(f func()) {
	switch {
	case n.down:
	case !n.running():
		n.backlog = append(n.backlog, f)
	default:
		f()
	}
}

// after runs f on the node later, unless its process has exited by then.
func (n *node) after(d float64, f func()) {
	inc := n.inc
	n.s.at(n.s.now+d, func() {
		n.deliver(func() {
			if n.inc == inc {
				f()
			}
		})
	})
}

func (n *node) lastTerm() int {
	if len(n.log) == 0 {
		return 0
	}
	return n.log[len(n.log)-1].term
}

func (n *node) latestCfg() *config { return n.cfgAt(len(n.log)) }

func (n *node) committedCfg() *config { return n.cfgAt(n.commit) }

func (n *node) cfgAt(length int) *config {
	if length == 0 {
		return n.s.firstCfg
	}
	return n.log[length-1].cfg
}

func (n *node) appendEntry(cfg *config) {
	e := entry{term: n.term, cfg: n.latestCfg()}
	if cfg != nil {
		cfg.index = len(n.log) + 1
		e.cfg = cfg
	}
	n.log = append(slices.Clip(n.log), e) // copy: messages share the old slice
	n.notice()
}

// notice tells the lease protocol when a configuration has reached the log.
func (n *node) notice() {
	if c := *n.latestCfg(); c != n.noticed {
		n.noticed = c
		n.lease.Configured(n.reading())
	}
}

// Elections have neither pre-vote nor leader stickiness: safety must not depend on them,
// and more elections find more.

func (n *node) randomTimeout() float64 { return n.s.p.election * (1 + n.s.rnd.Float64()) }

func (n *node) becomeFollower(term int) {
	if term > n.term {
		n.term, n.votedFor = term, -1
	}
	n.role = follower
	n.endLead()
}

// tick is the node's periodic work.
func (n *node) tick() {
	now := n.local()
	if n.role == leader {
		n.sendLog()
		if n.led != nil {
			n.sendHeartbeats()
			n.change()
			n.advance()
		}
		return
	}
	if now < n.timer {
		return
	}
	n.timer = now + n.randomTimeout()
	// As hashicorp/raft: a timer that fires too early for the last contact is just
	// started again.
	if (n.role == candidate || now >= n.lastContact+n.s.p.election) && n.latestCfg().voter(n.id) {
		n.campaign()
	}
}

func (n *node) campaign() {
	s := n.s
	n.becomeFollower(n.term + 1)
	n.role, n.votedFor, n.votes = candidate, n.id, 1<<n.id
	term, length, lastTerm, cfg := n.term, len(n.log), n.lastTerm(), n.latestCfg()
	win := func() {
		if 2*bits.OnesCount64(n.votes&cfg.voters) > bits.OnesCount64(cfg.voters) {
			n.elected()
		}
	}
	for _, m := range s.nodes {
		if m == n || !cfg.voter(m.id) {
			continue
		}
		s.send(raftChan, n.id, m.id, func() {
			if !m.grantsVote(n.id, term, length, lastTerm) {
				return
			}
			s.send(raftChan, m.id, n.id, func() {
				if n.role == candidate && n.term == term {
					n.votes |= 1 << m.id
					win()
				}
			})
		})
	}
	win()
}

func (n *node) grantsVote(to, term, length, lastTerm int) bool {
	if term > n.term {
		n.becomeFollower(term)
	}
	upToDate := lastTerm > n.lastTerm() || lastTerm == n.lastTerm() && length >= len(n.log)
	if term != n.term || n.role != follower || n.votedFor != -1 && n.votedFor != to || !upToDate {
		return false
	}
	n.votedFor = to
	n.lastContact = n.local()
	return true
}

func (n *node) elected() {
	n.s.elections++
	n.s.lastElectedAt = n.s.now
	n.role = leader
	n.match = make([]int, len(n.s.nodes))
	n.since = n.reading()
	n.appendEntry(nil) // the term's first command
	n.openIdx = len(n.log)
	n.sendLog()
	n.advanceCommit()
}

func (n *node) sendLog() {
	s := n.s
	term, log, commit := n.term, n.log, n.commit
	cfg := n.latestCfg()
	for _, m := range s.nodes {
		if m == n || !cfg.member(m.id) {
			continue
		}
		s.send(raftChan, n.id, m.id, func() {
			if term < m.term {
				return
			}
			m.takeLog(term, log, commit)
			s.send(raftChan, m.id, n.id, func() {
				if n.role == leader && n.term == term {
					n.match[m.id] = max(n.match[m.id], len(log))
					n.advanceCommit()
				}
			})
		})
	}
}

func (n *node) takeLog(term int, log []entry, commit int) {
	if term > n.term || n.role != follower {
		n.becomeFollower(term)
	}
	n.lastContact = n.local()
	// A shorter log of the same leader is an old message.
	if len(log) >= len(n.log) || n.lastTerm() != term {
		n.log = log
		n.notice()
	}
	if commit > n.commit {
		n.commit = commit
		n.applyLater(commit)
	}
}

// applyLater publishes an index on this node, which takes a moment, and longer if the
// state is replaced.
func (n *node) applyLater(index int) {
	d := n.s.rnd.ExpFloat64() * 3
	for _, e := range n.log[min(n.applied, index):index] {
		if e.restored {
			d += n.s.rnd.Float64() * 300
			n.lease.Configured(n.reading())
		}
	}
	n.after(d, func() {
		if index > n.applied {
			n.applied = index
			n.onApplied()
		}
	})
}

func (n *node) advanceCommit() {
	cfg := n.latestCfg()
	var match []int
	n.match[n.id] = len(n.log)
	for i, m := range n.match {
		if cfg.voter(i) {
			match = append(match, m)
		}
	}
	slices.Sort(match)
	c := match[(len(match)-1)/2] // a majority has at least this
	if c <= n.commit || n.log[c-1].term != n.term {
		return
	}
	old := n.committedCfg()
	n.commit = c
	if n.committedCfg() != old {
		n.configured()
	}
	if n.restoring {
		n.restored()
	}
	n.applyLater(c)
}
