package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// clockPoll is how often a leader that waits for its members' clocks looks at their replies.
const clockPoll = 2 * time.Millisecond

// A clockSample holds the wall clocks of some voters, in milliseconds since 1970.
type clockSample struct {
	walls    []int64 // ascending
	majority int     // of all voters
	awaited  bool    // a reachable voter has yet to reply
}

// sampleClocks returns this node's clock, and those of the voters that have answered a heartbeat which
// was sent at or after a boot time.
func (l *leadership) sampleClocks(sent time.Duration) clockSample {
	now, voters := l.n.reading(), 1
	s := clockSample{walls: []int64{now.Wall}}
	for _, m := range l.memberStates() {
		if !m.Voter {
			continue
		}
		voters++
		switch age := now.Boot - m.Heard; {
		case age >= lease.Silence:
		case m.Any && m.Sent >= sent:
			s.walls = append(s.walls, m.Last.Now.Wall+age.Milliseconds())
		case !m.Gone:
			s.awaited = true
		}
	}
	slices.Sort(s.walls)
	s.majority = voters/2 + 1
	return s
}

// passed returns the time that a majority of the clocks have passed, or 0 if too few are known.
func (s clockSample) passed() int64 {
	if len(s.walls) < s.majority {
		return 0
	}
	return s.walls[len(s.walls)-s.majority]
}

// agrees reports whether a majority of the clocks show a time, within maxSkew.
func (s clockSample) agrees(wall int64) bool {
	near := 0
	for _, w := range s.walls {
		if max(w-wall, wall-w) <= maxSkew.Milliseconds() {
			near++
		}
	}
	return near >= s.majority
}

// askClocks sends heartbeats, and waits until the replies are sufficient or no more can be expected.
func (l *leadership) askClocks(ctx context.Context, sufficient func(clockSample) bool) clockSample {
	asked := l.n.clock.Boot()
	l.kickAll()
	for {
		s := l.sampleClocks(asked)
		if sufficient(s) || !s.awaited || l.ctx.Err() != nil || !sleep.For(ctx, clockPoll) {
			return s
		}
	}
}

// confirmTime returns wall if a majority of the clocks have passed it, within maxSkew. Otherwise it
// returns the time that they have passed, or 0 if that is unknown.
//
// A large step needs new replies. An old one may show a wrong clock that was corrected just before this
// node's clock went wrong, and the two would look like a majority.
func (l *leadership) confirmTime(ctx context.Context, wall int64) int64 {
	confirms := func(s clockSample) bool { return wall <= s.passed()+maxSkew.Milliseconds() }
	s := l.sampleClocks(0)
	if !confirms(s) || wall > l.confirmedTime.Load()+maxSkew.Milliseconds() {
		s = l.askClocks(ctx, confirms)
	}
	if !confirms(s) {
		wall = s.passed()
	}
	l.confirmedTime.Store(wall)
	return wall
}

// skew is Node.skew for deciding who should lead. Two clocks have no median. The earliest one that is not
// behind the state's time then counts as correct, because dates in the future do lasting harm.
func (l *leadership) skew() time.Duration {
	if l.n.medianClock.Load() != nil {
		return l.n.skew()
	}
	walls := l.sampleClocks(0).walls
	i, _ := slices.BinarySearch(walls, l.n.machine.View().Time()-maxSkew.Milliseconds())
	if len(walls) >= minClocks {
		i = (len(walls) - 1) / 2 // the median, which watchSkew has yet to note
	}
	if i == len(walls) || !l.hasHealthyVoter() {
		return 0
	}
	if skew := l.n.clock.Wall().Sub(time.UnixMilli(walls[i])); skew.Abs() > maxWriteSkew {
		return skew
	}
	return 0
}
