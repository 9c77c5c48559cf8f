package lease

import (
	"slices"
	"time"
)

// Before a new leader acknowledges anything, it must know that no lease from an earlier term is
// valid. A member that has replied in this term has dropped its leases. For the others, the leader
// has to wait.
//
// Every lease that an earlier leader granted was backed by a majority of the voters confirming its
// term, and any other majority includes one of those voters. The new leader therefore asks the
// voters when they last confirmed an earlier term. It picks the majority whose last confirmation is
// earliest, and waits until Length plus Margin after that.
//
// If the only member that has not replied led the last term, the wait is shorter. Its lease of that
// term is its own, and lasts only leaderLength. The full Length counts from the confirmations of all
// other terms, which are usually long ago.

// A past holds upper bounds on when a voter last confirmed earlier terms, on the leader's clock.
type past struct {
	all    time.Duration
	others time.Duration // without the term Leader.prior
}

// pastOf returns the past that a reply, received at now, reports. The voter measured the ages before
// sending its reply, and the leader counts back from the time of receipt, so the result can only be
// too late, which is safe.
func (l *Leader) pastOf(r Reply, now time.Duration) past {
	if r.Prior != l.prior.term {
		return past{now - r.Acked, now - r.Acked}
	}
	return past{now - r.Acked, now - r.AckedOthers}
}

// note keeps the best bounds that the voter has reported.
func (p *peer) note(reported past) {
	if !p.known {
		p.known, p.past = true, reported
	}
	p.past = past{min(p.past.all, reported.all), min(p.past.others, reported.others)}
}

// Clean reports whether the other members' leases of all earlier terms have expired or been dropped.
// Until then, nothing may be acknowledged and the configuration must not change. Once true, it stays true.
func (l *Leader) Clean(now Reading) bool {
	l.clean = l.clean || l.answered() || now.Boot > l.end()
	return l.clean
}

// answered reports whether all members from the start of the term have replied.
func (l *Leader) answered() bool {
	for _, p := range l.peers {
		if !p.done {
			return false
		}
	}
	return true
}

// onlyPriorLeaderIsSilent reports whether all members have replied except the leader of l.prior.
func (l *Leader) onlyPriorLeaderIsSilent() bool {
	for id, p := range l.peers {
		if !p.done && id != l.prior.leader {
			return false
		}
	}
	return l.prior.leader != ""
}

// end returns the latest time at which a lease from an earlier term can expire.
func (l *Leader) end() time.Duration {
	last := l.majorityBound(func(p past) time.Duration { return p.all })
	end := last + Length + Margin
	if l.onlyPriorLeaderIsSilent() {
		others := l.majorityBound(func(p past) time.Duration { return p.others })
		end = max(last+leaderLength+leaderMargin, others+Length+Margin)
	}
	return waitFor(end, l.since)
}

// majorityBound returns the earliest time that bounds the confirmations of a majority of the voters.
func (l *Leader) majorityBound(confirmed func(past) time.Duration) time.Duration {
	voters, before := 1, []time.Duration{confirmed(l.past)}
	for _, p := range l.peers {
		if p.voter {
			voters++
			if p.known {
				before = append(before, confirmed(p.past))
			}
		}
	}
	majority := voters/2 + 1
	if len(before) < majority {
		return l.since
	}
	slices.Sort(before)
	return min(l.since, before[majority-1])
}
