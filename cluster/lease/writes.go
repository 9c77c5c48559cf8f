package lease

import (
	"slices"
	"time"
)

// A write is an index that this node has applied and not acknowledged.
type write struct {
	index uint64
	at    time.Duration // when it was applied here
	holds []hold
}

// A hold is a lease that a write waits for, because its holder has not applied the write's
// index.
type hold struct {
	p     *peer
	drops uint64        // the peer's drops when the hold was created
	until time.Duration // when the lease has certainly expired
}

// over reports whether the lease is gone or its holder has applied the index.
func (h hold) over(index uint64, now time.Duration) bool {
	return h.p.index >= index || h.p.drops != h.drops || now > h.until
}

// Applied records that this node's state machine published index at now. Call it in index order,
// and only after the new index is visible to callers of Next.
func (l *Leader) Applied(index uint64, now Reading) {
	if index > l.applied {
		l.applied = index
		l.hold(index, now)
	}
}

// hold makes an index wait for all valid leases.
func (l *Leader) hold(index uint64, now Reading) {
	if index <= l.stable {
		return
	}
	w := write{index: index, at: now.Boot}
	for _, p := range l.peers {
		if h := (hold{p, p.drops, waitFor(p.until+Margin, now.Boot)}); p.until != 0 && !h.over(index, now.Boot) {
			w.holds = append(w.holds, h)
		}
	}
	l.waiting = append(l.waiting, w)
}

// Progress is the result of Advance.
type Progress struct {
	Stable uint64
	// Moved is set if Stable has increased.
	Moved bool
	// Waited holds, for each index that became stable, the time since this node applied it.
	Waited []time.Duration
	// Late are the members whose leases had to expire before a write became stable.
	Late []string
	// Again is the next time at which an index can become stable without a reply, or 0 if no index
	// is waiting.
	Again time.Duration
}

// Advance raises the stable index as far as is safe at now.
func (l *Leader) Advance(now Reading) Progress {
	p := Progress{Stable: l.stable}
	if len(l.waiting) == 0 {
		return p
	}
	if !l.Clean(now) {
		p.Again = l.end() + 1
		return p
	}
	l.node.enter(l.term) // Clean covers only the other members
	if l.waiting[0].index == l.open {
		l.noteFailover(now.Boot)
	}
	for len(l.waiting) > 0 {
		head := l.waiting[0]
		for _, h := range head.holds {
			if !h.over(head.index, now.Boot) {
				p.Again = max(p.Again, h.until+1)
			}
		}
		if p.Again > 0 {
			break
		}
		l.waiting = l.waiting[1:]
		l.stable, p.Stable, p.Moved = head.index, head.index, true
		p.Waited = append(p.Waited, now.Boot-head.at)
		p.Late = append(p.Late, l.markLate(head, now.Boot)...)
	}
	l.node.Learn(l.stable)
	return p
}

// markLate marks the members that had not applied a write when it became stable as late, and
// returns their IDs.
func (l *Leader) markLate(w write, now time.Duration) (ids []string) {
	for _, h := range w.holds {
		if h.p.index >= w.index || h.p.drops != h.drops || h.p.late {
			continue
		}
		h.p.late = true
		h.p.probation.stall(now)
		for id, p := range l.peers {
			if p == h.p {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}
