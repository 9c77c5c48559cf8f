package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/kms"
)

// These durations are in milliseconds, like the state's time.
const (
	// maxJump is how far the state's time follows the clocks beyond the time for which the cluster has
	// run, until an operator resumes it.
	maxJump = int64(24 * time.Hour / time.Millisecond)
	// maxIdle is how far the state's time can lag because there is no command. A larger difference is a jump.
	maxIdle = int64((hashEvery + 2*time.Minute) / time.Millisecond)
)

// keepTimeEvery is how often a leader compares the state's time with its clock.
const keepTimeEvery = 10 * time.Second

var errClocksDiffer = &kms.Error{
	Code: kms.CodeConflict, Message: "Too few voters' clocks agree with the leader's. Correct the clocks first. Nothing was done.",
}

// A runningClock continues the state's time by the leader's boot clock, which never jumps.
type runningClock struct {
	mu   sync.Mutex
	from clockReading // guarded by mu; if zero, the next use starts from the state's time
}

// runningTime returns the time that it would be if the clocks, which show wall, had not jumped ahead.
func (l *leadership) runningTime(wall int64) int64 {
	c := &l.running
	c.mu.Lock()
	defer c.mu.Unlock()
	state, now := l.n.machine.View().Time(), l.n.clock.Boot()
	running := c.from.wall + (now - c.from.at).Milliseconds()
	// Time that passes while the clocks are behind does not count. Deletions are dated too early
	// meanwhile, so the correction must be a jump.
	behind := max(wall, state) < running-maxIdle
	if c.from.wall == 0 || state > running+maxIdle || behind {
		c.from, running = clockReading{state, now}, state
	}
	return running
}

// needsResume reports whether a jump is too large for the state's time to follow it.
func needsResume(view *fsm.View, jump int64) bool {
	return jump > maxIdle && jump+view.RecentJumps() > maxJump
}

// hasJumped reports whether wall is beyond what the state's time follows.
func (l *leadership) hasJumped(wall int64) bool {
	return needsResume(l.n.machine.View(), wall-l.runningTime(wall))
}

// isBehind reports whether the state's time is so far ahead of wall that a jump would go unnoticed.
func (n *Node) isBehind(wall int64) bool {
	return n.machine.View().Time()-wall > maxJump && !n.cfg.Host.TrustDates
}

// wasBehind reports whether fsm.NoteBehind is in effect.
func (n *Node) wasBehind() bool {
	meta := n.machine.View().Meta()
	return meta != nil && meta.BehindSince != 0
}

// watchBehind records that the clocks are behind, once that has lasted longer than machines need to
// synchronize them after booting. It returns the last boot time at which they were not.
func (l *leadership) watchBehind(since time.Duration) time.Duration {
	now := l.n.reading()
	if !l.n.isBehind(now.Wall) || !l.sampleClocks(0).agrees(now.Wall) {
		return now.Boot
	}
	if now.Boot-since >= lease.Uptime && !l.n.wasBehind() && l.n.clusterVersion() >= fsm.ClockJumps {
		_, _ = l.n.proposeInternal(l.ctx, fsm.NoteBehind{}, nil) // the next call tries again
	}
	return since
}

// date limits how far a command advances the state's time: to what a majority of the clocks have
// passed and, after a large jump, to the running time. Only an operator's ResumeDue crosses such a jump.
func (l *leadership) date(ctx context.Context, cmd fsm.Command) (fsm.Command, error) {
	asked := cmd.Time()
	agrees := func(s clockSample) bool { return s.agrees(asked) }
	if cmd.Type == fsm.TypeRepairTime && !agrees(l.askClocks(ctx, agrees)) {
		return cmd, errClocksDiffer
	}
	if asked <= l.n.machine.View().Time() || l.n.cfg.Host.TrustDates {
		return cmd, nil
	}
	wall := l.confirmTime(ctx, asked)
	view := l.n.machine.View()
	wall = min(asked, max(wall, view.Time()))
	running, recorded := l.runningTime(wall), view.ClusterVersion() >= fsm.ClockJumps
	switch jump := wall - running; {
	case cmd.Type == fsm.TypeResumeDue && needsResume(view, asked-wall):
		return cmd, errClocksDiffer
	case jump <= maxIdle || cmd.Type == fsm.TypeResumeDue:
	case needsResume(view, jump) && recorded:
		return cmd.WithTime(wall, running)
	case needsResume(view, jump):
		wall = running
	case recorded:
		if err := l.followJump(ctx, running, wall); err != nil {
			return cmd, fmt.Errorf("%w: recording a jump of the clocks: %v", kms.ErrUnavailable, err)
		}
	}
	if wall == asked {
		return cmd, nil
	}
	return cmd.WithTime(wall, 0)
}

// followJump records a jump, so that several small ones cannot add up unnoticed.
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
	l.running.from = clockReading{}
	return nil
}

// keepTime advances the state's time when nothing else does: at the start of a term, whose first
// command has no date, and after a jump.
func (l *leadership) keepTime() {
	lag, logged, behind := maxSkew.Milliseconds(), false, l.n.clock.Boot()
	for ok := true; ok; ok = sleep.For(l.ctx, keepTimeEvery) {
		behind = l.watchBehind(behind)
		wall, state := l.n.meta().Time, l.n.machine.View().Time()
		if wall-state > lag {
			wall = l.confirmTime(l.ctx, wall)
		}
		jumped := l.hasJumped(wall)
		if jumped && !logged {
			l.n.log.Error("the clocks have jumped ahead: scheduled tasks are paused until they are corrected or kmsd resume is run",
				"cluster_time", time.UnixMilli(state).UTC())
		}
		logged = jumped
		if !jumped && wall-state > lag {
			if _, err := l.n.proposeInternal(l.ctx, &fsm.LeaderOpen{Term: l.term, NodeID: l.n.id}, nil); err != nil {
				continue
			}
		}
		lag = maxIdle
	}
}

// Clocks compares the state's time with the members' clocks.
type Clocks struct {
	// Wall is the median of the members' clocks, or this node's clock if that is unknown.
	Wall time.Time
	// State is the state's time.
	State time.Time
	// Trusted is Wall without any jump that the state's time has not followed. Retention goes by it.
	Trusted time.Time
	// Jumped is set while such a jump pauses scheduled tasks. It is also set on a node that has not
	// received commands for a day.
	Jumped bool
	// Behind is set while scheduled tasks are paused because Wall is, or was, more than a day behind State.
	Behind bool
}

// Clocks returns this node's view of the time.
func (n *Node) Clocks() Clocks {
	view, wall := n.machine.View(), n.clock.Wall()
	if skew := n.skew(); skew.Abs() > maxSkew {
		wall = wall.Add(-skew)
	}
	is, was := n.isBehind(wall.UnixMilli()), n.wasBehind()
	c := Clocks{Wall: wall.UTC(), State: time.UnixMilli(view.Time()).UTC(), Behind: is || was}
	c.Jumped = was && !is || view.Time() > 0 && needsResume(view, wall.UnixMilli()-view.Time())
	latest := view.Time()
	if !c.Jumped {
		latest += time.Hour.Milliseconds() // the state's time lags between commands
	}
	c.Trusted = time.UnixMilli(min(wall.UnixMilli(), latest)).UTC()
	return c
}
