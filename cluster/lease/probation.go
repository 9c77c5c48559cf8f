package lease

import (
	"slices"
	"time"
)

// A member that stalls writes twice within stallWindow gets no lease until it has answered for
// probationTime without a gap. Meanwhile it serves with ReadIndex, and no write waits for it.
const (
	stallWindow   = 5 * time.Minute
	probationTime = time.Minute
)

// A probation tracks how often writes have waited for a member. Times are on the leader's boot clock.
type probation struct {
	watched time.Duration // until when another stall starts a probation
	until   time.Duration // 0 outside a probation
}

// stall records that a write has waited for the member.
func (p *probation) stall(now time.Duration) {
	if now < p.watched && p.watched-now < stallWindow-Silence { // otherwise it is the same stall
		p.until = now + probationTime
	}
	p.watched = now + stallWindow
}

// reviewProbation is called before a member's reply is recorded. It also counts a stall that ends
// before the member's lease does.
func (l *Leader) reviewProbation(p *peer, now time.Duration) {
	wasSilent := now-p.heard > Silence/2
	if wasSilent && !p.late && l.waitsLongFor(p, now) {
		p.probation.stall(now)
	}
	switch {
	case p.probation.until == 0:
	case wasSilent:
		p.probation.until = now + probationTime
	case now >= p.probation.until:
		p.probation.until = 0
	}
}

// waitsLongFor reports whether the oldest write has waited for a member for more than half of Silence.
func (l *Leader) waitsLongFor(p *peer, now time.Duration) bool {
	if len(l.waiting) == 0 || now-l.waiting[0].at <= Silence/2 {
		return false
	}
	w := l.waiting[0]
	return slices.ContainsFunc(w.holds, func(h hold) bool { return h.p == p && !h.over(w.index, now) })
}

// noteFailover counts the election as a stall by the silent members that caused it: the previous leader, or,
// if that was this node, the voters that cost it its quorum.
func (l *Leader) noteFailover(now time.Duration) {
	reelected := l.prior.term != 0 && l.prior.leader == ""
	for id, p := range l.peers {
		if !p.done && (id == l.prior.leader || reelected && p.voter) {
			p.probation.stall(now)
		}
	}
}
