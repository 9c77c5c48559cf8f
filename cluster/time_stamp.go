package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/clocks"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// keepTimeEvery is how often a leader compares the state's time with its clock.
const keepTimeEvery = 10 * time.Second

var errClocksDiffer = &awstypes.Error{
	Code: awstypes.CodeConflict, Message: "Too few voters' clocks agree with the leader's. Correct the clocks first. Nothing was done.",
}

// A runningClock continues the state's time by the leader's boot clock, which never jumps.
type runningClock struct {
	mu    sync.Mutex
	clock clocks.Running // guarded by mu
}

// runningTime returns what the wall clocks would show if they had not jumped ahead. wall is what they do show.
func (l *leadership) runningTime(wall int64) int64 {
	l.running.mu.Lock()
	defer l.running.mu.Unlock()
	return l.running.clock.Time(l.n.machine.View().Time(), lease.Reading{Wall: wall, Boot: l.n.clock.Boot()})
}

// stamp sets a log entry's timestamp to a time that the members' clocks confirm. Every proposal passes through it.
func (l *leadership) stamp(ctx context.Context, cmd fsm.Command) (fsm.Command, error) {
	asked := cmd.Time()
	if cmd.Type == fsm.TypeRepairTime {
		sample := l.askClocks(ctx, func(s clocks.Sample) bool { return s.Agrees(asked) })
		if !sample.Agrees(asked) {
			return cmd, errClocksDiffer
		}
	}
	if !l.n.timeState().NeedsConfirmation(asked) {
		return cmd, nil
	}
	confirmed := l.confirmTime(ctx, asked)
	state := l.n.timeState() // it may have advanced during the poll
	allowed := state.Allow(asked, confirmed)
	running := l.runningTime(allowed)
	stamp := state.Stamp(clocks.Proposal{Asked: asked, Allowed: allowed, Running: running, Resumes: cmd.Type == fsm.TypeResumeDue})
	if stamp.Refused {
		return cmd, errClocksDiffer
	}
	if stamp.RecordJump {
		if err := l.followJump(ctx, running, stamp.Time); err != nil {
			return cmd, fmt.Errorf("%w: recording a jump of the clocks: %v", awstypes.ErrUnavailable, err)
		}
	}
	if stamp.Time == asked && stamp.StateTime == 0 {
		return cmd, nil
	}
	return cmd.WithTime(stamp.Time, stamp.StateTime)
}

// followJump commits a jump of the clocks to the log, so that several small ones cannot add up unnoticed.
func (l *leadership) followJump(ctx context.Context, from, to int64) error {
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: to}, fsm.FollowJump{From: from})
	if err != nil {
		return err
	}
	entry, err := l.n.sealCommand(cmd)
	if err != nil {
		return err
	}
	if _, _, err := l.n.commit(ctx, entry); err != nil {
		return err
	}
	l.running.mu.Lock()
	defer l.running.mu.Unlock()
	l.running.clock = clocks.Running{}
	return nil
}

// keepTime advances the state's time when no write does. That is necessary after a jump of the clocks, and at
// the start of a term, whose first log entry has no timestamp. If the clocks are behind the state's time, it records that.
func (l *leadership) keepTime() {
	allowedLag := clocks.MaxSkew.Milliseconds() // until the first round has succeeded
	behind := clocks.BehindWatch{Since: l.n.clock.Boot()}
	jumpLogged := false
	for ok := true; ok; ok = sleep.For(l.ctx, keepTimeEvery) {
		recordBehind := behind.Observe(l.n.timeState(), l.sampleClocks())
		if recordBehind {
			_, _ = l.n.proposeInternal(l.ctx, fsm.NoteBehind{}, nil) // the next round tries again
		}
		wall := l.n.meta().Time
		stateTime := l.n.machine.View().Time()
		if wall-stateTime > allowedLag {
			wall = l.confirmTime(l.ctx, wall)
		}
		jumped := l.n.timeState().NeedsResume(wall - l.runningTime(wall))
		if jumped && !jumpLogged {
			l.n.log.Error("the clocks have jumped ahead: scheduled tasks are paused until they are corrected or kmsd resume is run",
				"cluster_time", time.UnixMilli(stateTime).UTC())
		}
		jumpLogged = jumped
		if !jumped && wall-stateTime > allowedLag {
			if _, err := l.n.proposeInternal(l.ctx, &fsm.LeaderOpen{Term: l.term, NodeID: l.n.id}, nil); err != nil {
				continue
			}
		}
		allowedLag = clocks.MaxIdle
	}
}
