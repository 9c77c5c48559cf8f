package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/clocks"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// votersPoll is how often a leader looks at the voters' replies while a command waits for its timestamp.
const votersPoll = 2 * time.Millisecond

// sampleClocks returns what the leader knows about the members' clocks, without asking them.
func (l *leadership) sampleClocks() clocks.Sample {
	s := clocks.Sample{Now: l.n.reading(), Members: l.memberStates()}
	for _, m := range s.Members {
		if m.Voter {
			continue
		}
		record, ok := l.n.machine.View().Node(m.ID)
		if ok && record.NonVoter {
			s.NonVoters = append(s.NonVoters, m.ID)
		}
	}
	return s
}

// pollClocks sends heartbeats, and samples the replies until done accepts them. If ctx or the term ends
// first, it returns the last sample and an error.
func (l *leadership) pollClocks(ctx context.Context, every time.Duration, done func(clocks.Sample) bool) (clocks.Sample, error) {
	asked := l.n.clock.Boot()
	l.kickAll()
	for {
		s := l.sampleClocks()
		s.Asked = asked
		if done(s) {
			return s, nil
		}
		if l.ctx.Err() != nil || !sleep.For(ctx, every) {
			return s, awstypes.ErrUnavailable
		}
	}
}

// askClocks polls until the voters' replies are sufficient or no more can be expected. The caller must
// check which of the two it was.
func (l *leadership) askClocks(ctx context.Context, sufficient func(clocks.Sample) bool) clocks.Sample {
	s, _ := l.pollClocks(ctx, votersPoll, func(s clocks.Sample) bool { return sufficient(s) || !s.AwaitsVoter() })
	return s
}

// awaitFreshReplies polls until every member that was reachable has replied again or has become unreachable.
func (l *leadership) awaitFreshReplies(ctx context.Context) error {
	_, err := l.pollClocks(ctx, pollInterval, func(s clocks.Sample) bool { return !s.HasOldReply() })
	return err
}

// confirmTime lowers wall to what a majority of the voters' clocks confirm, or to 0 if too few are known.
func (l *leadership) confirmTime(ctx context.Context, wall int64) int64 {
	s := l.sampleClocks()
	if s.NeedsNewReplies(wall, l.confirmedTime.Load()) {
		s = l.askClocks(ctx, func(s clocks.Sample) bool { return s.Confirms(wall) })
	}
	confirmed := s.Confirm(wall)
	l.confirmedTime.Store(confirmed)
	return confirmed
}

// agreedTime returns the time with which to date a certificate or a CA. A certificate dated by a
// clock that is ahead is renewed late. The members' clocks
// must therefore agree twice, the second time in replies to new heartbeats.
func (l *leadership) agreedTime(ctx context.Context) (time.Time, error) {
	first, err := l.certificateTime()
	if err != nil {
		return time.Time{}, err
	}
	began := l.n.clock.Boot()
	if err := l.awaitFreshReplies(ctx); err != nil {
		return time.Time{}, err
	}
	second, err := l.certificateTime()
	if err != nil {
		return time.Time{}, err
	}
	elapsed := l.n.clock.Boot() - began
	if clocks.IsSkewed(second.Sub(first) - elapsed) {
		return second, fmt.Errorf("%w: a member's clock has just been adjusted", awstypes.ErrUnavailable)
	}
	return second, nil
}

// certificateTime takes one of the two samples of agreedTime.
func (l *leadership) certificateTime() (time.Time, error) {
	t, ok := l.sampleClocks().CertificateTime(l.n.clock.Wall())
	if !ok {
		return time.Time{}, fmt.Errorf("%w: no other clock confirms the time for a certificate", awstypes.ErrUnavailable)
	}
	return t, nil
}
