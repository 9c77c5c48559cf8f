package clocks

import (
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

// minClocks is the number of clocks that a median needs. With two, there is no telling which one is wrong.
const minClocks = 3

// A Sample is what a leader knows about the members' clocks, from their replies to its heartbeats.
type Sample struct {
	// Now is the reading of the leader's own clocks.
	Now lease.Reading
	// Members are the other nodes.
	Members []lease.Member
	// NonVoters are the IDs of the members that are configured never to vote. Their clocks do not count,
	// because a second site may share a wrong time source, and must not outvote the first.
	NonVoters []string
	// Asked is the boot time at which the leader asked for new replies, or 0 if any recent reply will do.
	// Replies to earlier heartbeats count toward the median, but not toward a majority.
	Asked time.Duration
}

func (s Sample) isSilent(m lease.Member) bool { return s.Now.Boot-m.Heard >= lease.Silence }

func (s Sample) isReachable(m lease.Member) bool { return !m.Gone && !s.isSilent(m) }

func (s Sample) hasAnswered(m lease.Member) bool { return m.Any && m.Sent >= s.Asked }

// clockOf returns what a member's wall clock shows now, going by its last reply.
func (s Sample) clockOf(m lease.Member) int64 {
	return m.Last.Now.Wall + (s.Now.Boot - m.Heard).Milliseconds()
}

// AwaitsVoter reports whether a reachable voter has yet to answer.
func (s Sample) AwaitsVoter() bool {
	return slices.ContainsFunc(s.Members, func(m lease.Member) bool {
		return m.Voter && s.isReachable(m) && !s.hasAnswered(m)
	})
}

// HasOldReply reports whether the clock of a reachable member is known only from before Asked.
func (s Sample) HasOldReply() bool {
	return slices.ContainsFunc(s.Members, func(m lease.Member) bool {
		return m.Any && s.isReachable(m) && !s.hasAnswered(m)
	})
}

// HasHealthyVoter reports whether another voter could take the leader's place.
func (s Sample) HasHealthyVoter() bool {
	return slices.ContainsFunc(s.Members, func(m lease.Member) bool {
		return m.Voter && s.isReachable(m) && !m.Last.Unhealthy
	})
}

// voters returns the number of voters, including the leader.
func (s Sample) voters() int {
	count := 1
	for _, m := range s.Members {
		if m.Voter {
			count++
		}
	}
	return count
}

// voterClocks returns the clocks of the leader and of the voters that have answered.
func (s Sample) voterClocks() []int64 {
	walls := []int64{s.Now.Wall}
	for _, m := range s.Members {
		if m.Voter && !s.isSilent(m) && s.hasAnswered(m) {
			walls = append(walls, s.clockOf(m))
		}
	}
	return walls
}

// Confirm returns wall if a majority of the voters' clocks have passed it, within MaxSkew. Otherwise it
// returns the time that they have passed, or 0 if too few are known.
func (s Sample) Confirm(wall int64) int64 {
	passed, _ := lease.PassedByMajority(s.voterClocks(), s.voters())
	if isAhead(wall, passed) {
		return passed
	}
	return wall
}

// Confirms reports whether Confirm accepts wall as it is.
func (s Sample) Confirms(wall int64) bool { return s.Confirm(wall) == wall }

// NeedsNewReplies reports whether the leader must poll the members before it calls Confirm.
//
// A large step beyond the last confirmed time always needs that. An old reply may show a wrong clock that
// was corrected just before the leader's went wrong, and the two would look like a majority.
func (s Sample) NeedsNewReplies(wall, lastConfirmed int64) bool {
	return !s.Confirms(wall) || isAhead(wall, lastConfirmed)
}

// Agrees reports whether a majority of the voters' clocks show wall, within MaxSkew.
func (s Sample) Agrees(wall int64) bool {
	agreeing := 0
	for _, clock := range s.voterClocks() {
		if !isAhead(clock, wall) && !isAhead(wall, clock) {
			agreeing++
		}
	}
	return agreeing > s.voters()/2
}

// countsTowardMedian reports whether a member's clock is known and counts. That of a member which waits
// for its promotion does.
func (s Sample) countsTowardMedian(m lease.Member) bool {
	return m.Any && !s.isSilent(m) && !slices.Contains(s.NonVoters, m.ID)
}

// Median returns the median of the members' clocks, or 0 if too few are known.
//
// Replies are up to a second old, so a clock that was just corrected and one that just became wrong can
// together distort it. A long-lived date therefore needs two samples.
func (s Sample) Median() int64 {
	walls := []int64{s.Now.Wall}
	for _, m := range s.Members {
		if s.countsTowardMedian(m) {
			walls = append(walls, s.clockOf(m))
		}
	}
	wall, _ := median(walls)
	return wall
}

// median returns the middle clock, or the earlier of two. Their mean could make every clock wrong.
func median(walls []int64) (wall int64, ok bool) {
	if len(walls) < minClocks {
		return 0, false
	}
	slices.Sort(walls)
	return walls[(len(walls)-1)/2], true
}

// CertificateTime returns the time with which to date a certificate. That is the median if there is one.
// Otherwise it is the leader's own time, provided that another clock agrees or there is no other voter.
func (s Sample) CertificateTime(own time.Time) (t time.Time, ok bool) {
	wall := s.Median()
	if wall != 0 {
		return time.UnixMilli(wall), true
	}
	anotherAgrees := slices.ContainsFunc(s.Members, func(m lease.Member) bool {
		other := time.UnixMilli(m.Last.Now.Wall).Add(s.Now.Boot - m.Heard)
		return s.countsTowardMedian(m) && !IsSkewed(own.Sub(other))
	})
	if anotherAgrees || s.voters() == 1 {
		return own, true
	}
	return time.Time{}, false
}

// LeaderSkew estimates how far the leader's own time is ahead, for a leader that has noted no median. It
// returns 0 unless the skew is too large for writes and another voter could lead.
func (s Sample) LeaderSkew(own time.Time, stateTime int64) time.Duration {
	correct, ok := s.likeliestClock(stateTime)
	if !ok || !s.HasHealthyVoter() {
		return 0
	}
	skew := own.Sub(time.UnixMilli(correct))
	if !IsTooSkewedToWrite(skew) {
		return 0
	}
	return skew
}

// likeliestClock returns the voter's clock that counts as correct. Without a median, that is the earliest
// one that is not behind the state's time, because dates in the future do lasting harm.
func (s Sample) likeliestClock(stateTime int64) (wall int64, ok bool) {
	walls := s.voterClocks()
	wall, ok = median(walls)
	if ok {
		return wall, true
	}
	walls = slices.DeleteFunc(walls, func(clock int64) bool { return isAhead(stateTime, clock) })
	if len(walls) == 0 {
		return 0, false
	}
	return slices.Min(walls), true
}
