package lease_test

import (
	"math/bits"

	"github.com/kmsd/kmsd/cluster/lease"
)

// leadership drives lease.Leader while a node leads, as package cluster does in a real node.
type leadership struct {
	led     *lease.Leader // nil until the term's first command is applied
	since   lease.Reading
	openIdx int
	links   []link // by node
	target  int    // the node that the next change of members is about; -1: none
	acked   int    // writes up to here are acknowledged or of earlier terms
	// restoring is set if the state was replaced on this node and a majority does not have it yet.
	restoring bool
}

// A link is the connection for Beats to one member.
type link struct {
	busy  bool // a Beat is in flight
	again bool // send the next one immediately
	next  float64
	round uint64
}

// beatTimeout bounds a Beat, as in package cluster.
const beatTimeout = 500

func (n *node) endLead() {
	if n.restoring {
		// Raft cannot undo a state replacement that did not reach a majority.
		n.s.at(n.s.now, func() { n.s.crash(n, n.s.rnd.Float64()*1000) })
	}
	n.leadership = leadership{target: -1}
}

// mayServe reports whether the node may serve a read locally.
func (n *node) mayServe() bool {
	l := n.lease.Leases()
	return l.Fault(n.reading(), uint64(n.applied)) == nil
}

// onApplied follows each index that this node publishes.
func (n *node) onApplied() {
	switch {
	case n.role != leader || n.applied < n.openIdx:
		return
	case n.led == nil:
		peers := map[string]bool{}
		cfg := n.cfgAt(n.openIdx)
		for i := range n.s.nodes {
			if i != n.id && cfg.member(i) {
				peers[name(i)] = cfg.voter(i)
			}
		}
		n.led = lease.NewLeader(uint64(n.term), n.lease, peers, uint64(n.openIdx), n.since)
		n.led.SetOff(n.s.p.off)
		n.links = make([]link, len(n.s.nodes))
		n.acked = n.openIdx
	}
	n.led.Applied(uint64(n.applied), n.reading())
	n.kickAll()
	n.advance()
}

func name(i int) string { return string(rune('a' + i)) }

// confirm renews what the node knows of its own leadership.
func (n *node) confirm() {
	n.led.Confirm(n.reading())
	n.confirmed[uint64(n.term)] = n.s.now
}

func (n *node) kickAll() {
	for f := range n.links {
		n.links[f].next = never
	}
	n.sendHeartbeats()
}

// sendHeartbeats sends the Beats that are due to the members of the committed configuration.
func (n *node) sendHeartbeats() {
	cfg := n.committedCfg()
	for f := range n.s.nodes {
		if f != n.id && cfg.member(f) {
			n.beat(f)
		}
	}
}

func (n *node) beat(f int) {
	link := &n.links[f]
	switch {
	case link.busy:
		link.again = link.again || link.next == never
		return
	case n.local() < link.next:
		return
	}
	n.confirm()
	b, ok := n.led.Next(name(f), n.reading())
	if !ok {
		return
	}
	b.From = name(n.id)
	*link = link.sent(b.Round, n.local()+every)
	led, m := n.led, n.s.nodes[f]
	n.s.send(heartbeatChan, n.id, f, func() { m.onHeartbeat(n, led, b) })
	n.after(beatTimeout, func() {
		if n.led == led && n.links[f].busy && n.links[f].round == b.Round {
			n.links[f].busy = false
		}
	})
}

func (link) sent(round uint64, next float64) link { return link{busy: true, round: round, next: next} }

// onHeartbeat handles a Beat atomically, and replies once the index is applied.
func (n *node) onHeartbeat(from *node, led *lease.Leader, b lease.Beat) {
	r := lease.Reply{Inc: uint64(n.inc)}
	// Raft names the sender of the term's log its leader; here every node knows it.
	if n.lease.Take(b, uint64(n.term), n.role == follower, uint64(n.applied), n.reading()) {
		r.Term = b.Term
		n.confirmed[b.Term] = n.s.now
	}
	reply := func() {
		now := n.reading()
		r.Now, r.Applied = now, uint64(n.applied)
		r.Acked = n.lease.Acked(b.Term, now)
		r.Prior, r.AckedOthers = n.lease.Prior(b.Term, now)
		n.s.send(heartbeatChan, n.id, from.id, func() {
			if from.led == led {
				from.onReply(n.id, b, r)
			}
		})
	}
	wait := n.s.rnd.Float64() * 1000
	if wait > hold || n.s.p.fault == 0 {
		wait = 0
	}
	if !b.Wait {
		reply()
		return
	}
	n.replyWhenApplied(b.Index, n.s.now+wait, n.s.now+hold, reply)
}

// replyWhenApplied calls reply once index is applied, but not before earliest and not
// long after latest.
func (n *node) replyWhenApplied(index uint64, earliest, latest float64, reply func()) {
	now := n.s.now
	switch {
	case now < earliest:
		n.after(earliest-now, func() { n.replyWhenApplied(index, now, latest, reply) })
	case uint64(n.applied) < index && now < latest:
		n.after(4, func() { n.replyWhenApplied(index, now, latest, reply) })
	default:
		reply()
	}
}

func (n *node) onReply(f int, b lease.Beat, r lease.Reply) {
	link := &n.links[f]
	counts, first := n.led.Answer(name(f), b.Round, r, n.reading())
	if link.round == b.Round {
		if first || link.again || b.Wait && r.Applied < b.Index {
			link.next = never
		}
		link.busy, link.again = false, false
	}
	if counts {
		n.advance()
		n.sendHeartbeats()
	}
}

// advance acknowledges the writes that have become stable.
func (n *node) advance() {
	if n.led == nil {
		return
	}
	n.confirm()
	p := n.led.Advance(n.reading())
	if p.Again > 0 {
		n.wakeAt(ms(p.Again))
	}
	if !p.Moved {
		return
	}
	s := n.s
	s.checkTerms(n)
	if index := int(p.Stable); index > n.acked {
		s.acks++
		s.maxAcked = max(s.maxAcked, index)
		n.acked = index
		if s.onAck != nil {
			s.onAck(n, index)
		}
	}
	s.check("ack")
	if n.led != nil {
		n.kickAll() // tell stable
	}
}

// wakeAt schedules another check at a time on the node's clock, if that is before the next tick.
func (n *node) wakeAt(local float64) {
	d := (local-n.local())/n.rate + 0.001
	if d > 0 && d < n.s.p.tickEvery {
		led := n.led
		n.after(d, func() {
			if n.led == led {
				n.advance()
			}
		})
	}
}

// ask reads through the leader: a node without a lease asks it for an index.
func (n *node) ask() {
	s, acked, returned := n.s, n.s.maxAcked, n.s.maxReturned
	for _, l := range s.nodes {
		if l.led == nil || l.role != leader {
			continue
		}
		s.send(heartbeatChan, n.id, l.id, func() {
			if l.led == nil {
				return
			}
			l.readIndex(l.led, l.reading(), l.applied, s.now+400, func(index int) {
				stable := l.lease.Stable()
				s.send(heartbeatChan, l.id, n.id, func() {
					n.lease.Learn(stable)
					n.readAt(index, acked, returned, s.now+400)
				})
			})
		})
	}
}

// readIndex replies with an index once the leader can prove that nothing later had been acknowledged at
// the time of the request.
func (n *node) readIndex(led *lease.Leader, asked lease.Reading, index int, until float64, answer func(int)) {
	if n.led != led {
		return
	}
	n.confirm()
	if led.Leads(asked, n.reading()) {
		answer(index)
		return
	}
	if n.s.now < until {
		n.kickAll()
		n.after(10, func() { n.readIndex(led, asked, index, until, answer) })
	}
}

// readAt returns the node's value once it has applied an index.
func (n *node) readAt(index, acked, returned int, until float64) {
	switch {
	case n.applied >= index:
		n.s.asked++
		n.s.read("asked", n, acked, returned)
	case n.s.now < until:
		n.after(10, func() { n.readAt(index, acked, returned, until) })
	}
}

// configured follows a change of the committed configuration.
func (n *node) configured() {
	if n.led == nil {
		return
	}
	cfg := n.committedCfg()
	for i := range n.s.nodes {
		switch {
		case i == n.id:
		case cfg.member(i):
			n.led.Add(name(i), cfg.voter(i), n.reading())
			n.led.Resume(name(i))
		default:
			n.led.Remove(name(i))
		}
	}
	n.target = -1
}

// restore replaces the state with an older one, as when an operator restores a backup. Raft does
// that on this node first, and sends the state to the others as a snapshot. No node may hold a
// lease meanwhile, and the new state takes effect once a command after it is committed.
func (n *node) restore() {
	now, quiet := n.reading(), true
	for i := range n.s.nodes {
		if i != n.id && n.committedCfg().member(i) {
			n.led.Pause(name(i))
			if now.Boot <= n.led.Quiet(name(i), now) {
				n.links[i].next = never
				n.beat(i)
				quiet = false
			}
		}
	}
	if !quiet {
		return
	}
	n.s.restoreWishes--
	n.s.restores++
	n.appendEntry(nil)
	n.log[len(n.log)-1].restored = true
	n.applied, n.restoring = len(n.log), true
	n.appendEntry(nil)
	n.sendLog()
	n.advanceCommit()
}

// restored ends a restore, and lets the members have leases again.
func (n *node) restored() {
	n.restoring = false
	for i := range n.s.nodes {
		n.led.Resume(name(i))
	}
}

// change makes the change that an operator asked for: one at a time, when the last one
// is committed and no lease of an earlier term is left.
func (n *node) change() {
	s, cfg := n.s, n.latestCfg()
	switch {
	case n.restoring || cfg.index > n.commit || !n.led.Clean(n.reading()):
		return
	case s.restoreWishes > 0 && n.target < 0:
		n.restore()
		return
	case s.cfgWishes == 0:
		return
	}
	if n.target < 0 {
		if n.target = s.rnd.Intn(len(s.nodes)); n.target == n.id {
			n.target = -1
			return
		}
	}
	next, ok := n.nextConfig(*cfg, n.target)
	if !ok {
		return
	}
	s.cfgWishes--
	s.cfgChanges++
	n.appendEntry(&next)
	n.sendLog()
	n.advanceCommit()
}

// nextConfig adds or promotes a node, or takes one out that cannot serve any more.
func (n *node) nextConfig(next config, x int) (config, bool) {
	switch {
	case !next.member(x): // mostly straight as a voter
		next.members |= 1 << x
		if n.s.rnd.Float64() < 0.7 {
			next.voters |= 1 << x
		}
	case !next.voter(x):
		next.voters |= 1 << x
	case bits.OnesCount64(next.voters) <= 2:
		n.target = -1
		return next, false
	default:
		n.led.Pause(name(x))
		if n.reading().Boot <= n.led.Quiet(name(x), n.reading()) {
			n.links[x].next = never
			n.beat(x)
			return next, false
		}
		next.voters &^= 1 << x
		next.members &^= 1 << x
	}
	return next, true
}
