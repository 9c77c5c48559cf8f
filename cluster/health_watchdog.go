package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/kms"
)

const (
	// maxSkew is how far a node's wall clock may differ from the median of all members. A node with
	// more skew is not ready and transfers leadership.
	maxSkew = 60 * time.Second
	// maxWriteSkew is the skew above which a leader rejects proposals, because its clock dates
	// their records.
	maxWriteSkew = 5 * time.Minute
	// medianRetention is how long the last median is used when too few clocks are known. A node with
	// a wrong clock may just have replaced a dead leader, whose writes are still being retried.
	medianRetention = forwardTimeout + attemptTimeout
	// skewTimeout is how long a leader's skew may exceed maxSkew before it transfers leadership.
	skewTimeout = 2 * time.Second
	// unansweredTimeout is how long a leader may get heartbeat replies from less than a majority
	// before it transfers leadership.
	unansweredTimeout = 10 * time.Second
	// minClocks is the number of clocks needed for the median to identify a wrong one.
	minClocks = 3
)

var errSkew = errors.New("the wall clock differs from the other nodes' by more than 60 seconds")

// A clockReading is a wall clock time and the boot time at which this node recorded it.
type clockReading struct {
	wall int64 // milliseconds since 1970
	at   time.Duration
}

// noteMedian stores the median of the clocks that the leader has sent. 0 means that it is unknown.
func (n *Node) noteMedian(wall int64) {
	now := n.clock.Boot()
	if wall != 0 {
		n.medianClock.Store(&clockReading{wall, now})
	} else if last := n.medianClock.Load(); last != nil && now-last.at > medianRetention {
		n.medianClock.CompareAndSwap(last, nil)
	}
}

// skew returns how far this node's wall clock is ahead of the median, or 0 if that is unknown. Its
// accuracy is limited by the latency of a heartbeat.
func (n *Node) skew() time.Duration {
	m := n.medianClock.Load()
	if m == nil {
		return 0
	}
	return time.Duration(n.clock.Wall().UnixMilli()-m.wall)*time.Millisecond - (n.clock.Boot() - m.at)
}

// refusesDate is rejectsWrites for a client's command. A new leader first learns the other clocks.
func (l *leadership) refusesDate(ctx context.Context, wall int64) bool {
	if l.confirmedTime.Load() == 0 {
		l.confirmTime(ctx, wall)
	}
	return l.rejectsWrites()
}

// rejectsWrites reports whether this node leads with a skew above maxWriteSkew. It returns false if no
// other voter is reachable and healthy, so that the cluster always has a node that takes writes.
func (l *leadership) rejectsWrites() bool {
	return l.skew().Abs() > maxWriteSkew && l.hasHealthyVoter()
}

func (l *leadership) hasHealthyVoter() bool {
	now := l.n.clock.Boot()
	return slices.ContainsFunc(l.memberStates(), func(m lease.Member) bool {
		return m.Voter && !m.Gone && now-m.Heard < lease.Silence && !m.Last.Unhealthy
	})
}

// median returns the current median of the members' wall clocks, or 0 if too few are known. With
// only two clocks, there is no telling which one is wrong.
//
// The median is computed from replies that are up to a second old, so a clock that was just
// corrected and a clock that just became wrong can together distort it. Long-lived dates, such as
// those in certificates, use agreedTime instead.
func (l *leadership) median() int64 {
	now := l.n.clock.Boot()
	clocks := []int64{l.n.clock.Wall().UnixMilli()}
	for _, m := range l.memberStates() {
		if l.countsClock(m, now) {
			clocks = append(clocks, m.Last.Now.Wall+(now-m.Heard).Milliseconds())
		}
	}
	if len(clocks) < minClocks {
		return 0
	}
	slices.Sort(clocks)
	return clocks[(len(clocks)-1)/2] // not the mean of two, which could make every clock wrong
}

// countsClock reports whether a member's clock is known and counts. The non-voters of a second site may share a wrong
// time source, and must not outvote the first.
func (l *leadership) countsClock(m lease.Member, now time.Duration) bool {
	if !m.Voter {
		if r, ok := l.n.machine.View().Node(m.ID); ok && r.NonVoter {
			return false
		}
	}
	return m.Any && now-m.Heard < lease.Silence
}

// Passed returns the latest time that the wall clocks of a majority of the voters are known to have
// passed. Irreversible work is scheduled by this time, so that a single wrong clock cannot destroy
// anything. Passed polls the members and waits for their replies, for up to a second if one is
// unreachable.
//
// Only a leader can determine the time. ok is false on any other node, until a new leader has heard
// from its members, while the leader's own clock is skewed, while the clocks are a day away from the
// state's time, and for the first minutes after a sole voter starts (see lease.Leader).
func (n *Node) Passed(ctx context.Context) (t time.Time, ok bool) {
	l := n.lead.Load()
	if l == nil || !l.isOpen() {
		return time.Time{}, false
	}
	n.mu.Lock()
	before := l.lease.SampleClocks(n.reading())
	n.mu.Unlock()
	if l.awaitFreshReplies(ctx) != nil || n.skew().Abs() > maxSkew {
		return time.Time{}, false
	}
	n.mu.Lock()
	ms, ok := l.lease.Passed(before, n.started, n.reading())
	n.mu.Unlock()
	if !ok || l.hasJumped(ms) || n.isBehind(ms) || n.wasBehind() {
		return time.Time{}, false
	}
	return time.UnixMilli(ms), true
}

// awaitFreshReplies waits until every member that was reachable has replied to a new heartbeat or
// has become unreachable.
func (l *leadership) awaitFreshReplies(ctx context.Context) error {
	asked := l.n.clock.Boot()
	l.kickAll()
	for {
		open, now := false, l.n.clock.Boot()
		for _, m := range l.memberStates() {
			open = open || m.Any && !m.Gone && m.Sent < asked && now-m.Heard < lease.Silence
		}
		if !open {
			return nil
		}
		if l.ctx.Err() != nil || !sleep.For(ctx, pollInterval) {
			return kms.ErrUnavailable
		}
	}
}

// agreedTime returns the time with which to date a certificate or a CA. A certificate dated by a
// clock that is ahead is renewed late, and members of earlier releases refuse it. The members' clocks
// must therefore agree twice, the second time in replies to new heartbeats.
func (l *leadership) agreedTime(ctx context.Context) (time.Time, error) {
	first, err := l.clusterTime()
	if err != nil {
		return time.Time{}, err
	}
	began := l.n.clock.Boot()
	if err := l.awaitFreshReplies(ctx); err != nil {
		return time.Time{}, err
	}
	second, err := l.clusterTime()
	if err == nil && (second.Sub(first)-(l.n.clock.Boot()-began)).Abs() > maxSkew {
		err = fmt.Errorf("%w: a member's clock has just been adjusted", kms.ErrUnavailable)
	}
	return second, err
}

// clusterTime returns the median of the members' clocks if enough are known. Otherwise it returns
// this node's own time, provided that another member's clock agrees or there is no other voter.
func (l *leadership) clusterTime() (time.Time, error) {
	if ms := l.median(); ms != 0 {
		return time.UnixMilli(ms), nil
	}
	wall, now := l.n.clock.Wall(), l.n.clock.Boot()
	alone, agreed := true, false
	for _, m := range l.memberStates() {
		alone = alone && !m.Voter
		if l.countsClock(m, now) {
			other := time.UnixMilli(m.Last.Now.Wall).Add(now - m.Heard)
			agreed = wall.Sub(other).Abs() <= maxSkew
		}
	}
	if !alone && !agreed {
		return time.Time{}, fmt.Errorf("%w: no other clock confirms the time for a certificate", kms.ErrUnavailable)
	}
	return wall, nil
}

// watchHeartbeats transfers leadership if Raft's messages reach the members but lease heartbeats do
// not. No node could serve in that situation, and Raft would not elect a new leader. It arises when
// existing connections still work but new ones fail, for example because this node's certificate is
// refused. The caller must hold the membership lock.
func (l *leadership) watchHeartbeats() {
	now := l.n.clock.Boot()
	voters, heard := 1, 1 // this node
	for _, m := range l.memberStates() {
		if m.Voter {
			voters++
			if now-max(m.Heard, l.members.handedOver) < unansweredTimeout {
				heard++
			}
		}
	}
	if 2*heard > voters {
		return
	}
	l.members.handedOver = now
	l.n.log.Error("transferring leadership: too few members respond to lease heartbeats", "voters", voters, "for", unansweredTimeout)
	l.transfer()
}

// watchSkew transfers leadership if this node's wall clock differs from the others', because the
// leader's clock timestamps the clients' writes. The caller must hold the membership lock.
func (l *leadership) watchSkew() {
	l.n.noteMedian(l.median())
	now := l.n.clock.Boot()
	switch skew := l.skew(); {
	case skew.Abs() <= maxSkew:
		l.members.skewedSince = 0
		return
	case l.members.skewedSince == 0:
		l.members.skewedSince = now
		return
	case now-l.members.skewedSince < skewTimeout:
		return
	default:
		l.members.skewedSince = 0
		l.n.log.Error("transferring leadership: the wall clock differs from the other nodes'", "ahead", skew,
			"rejects_writes", l.rejectsWrites())
	}
	l.transfer()
}

// transfer transfers leadership to a voter that replies to lease heartbeats. If none does, Raft
// chooses one, because its messages may reach members that lease heartbeats do not.
func (l *leadership) transfer() {
	err := l.offerLeadership(l.ctx)
	if errors.Is(err, errNoSuccessor) {
		err = l.n.await(l.ctx, l.n.raft.LeadershipTransfer())
	}
	if err != nil && l.ctx.Err() == nil {
		l.n.log.Error("transferring leadership failed", "err", err)
	}
}
