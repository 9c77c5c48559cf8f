package main

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A meter attributes a subject's CPU time to its turns. Nodes sync, copy and index records after
// they have answered, so a turn is charged for all CPU time while it lasts, and for everything above
// the idle use until the subject's next turn.
type meter struct {
	idle   float64 // share of one CPU that the subject uses without calls
	last   *round  // the turn that late work belongs to
	mark   reading // how far the CPU time is attributed
	copied float64 // the bytes on each other node that are attributed
}

// A reading is a subject's CPU time at one moment.
type reading struct {
	used time.Duration
	at   time.Time
}

// above returns the CPU time used since an earlier reading, beyond a share of one CPU.
func (r reading) above(share float64, earlier reading) time.Duration {
	return max(0, r.used-earlier.used-time.Duration(share*float64(r.at.Sub(earlier.at))))
}

// share returns the share of one CPU that was used since an earlier reading.
func (r reading) share(earlier reading) float64 {
	return float64(r.used-earlier.used) / float64(r.at.Sub(earlier.at))
}

// endTurn charges r for the CPU time since the last chargeLateWork.
func (m *meter) endTurn(r *round, now reading) {
	r.cpuTime = now.used - m.mark.used
	m.last, m.mark = r, now
}

// chargeLateWork charges the last turn for the work since its end, and for the growth of the copies.
func (m *meter) chargeLateWork(now reading, copied float64) {
	if m.last != nil {
		m.last.cpuTime += now.above(m.idle, m.mark)
		m.last.copied = copied - m.copied
	}
	m.last, m.mark, m.copied = nil, now, copied
}

// closeTurn completes the costs of the subject's last turn.
func (s *subject) closeTurn() { s.meter.chargeLateWork(s.read(), s.auditSizes().onEachOtherNode()) }

const (
	// window is the time over which a subject's use of the CPU is sampled.
	window = 200 * time.Millisecond
	// idleWindows is the number of samples whose median is the idle use.
	idleWindows = 5
	// busyShare is the use above idle at which a subject disturbs the next one's turn.
	busyShare = 0.05
	// settleWindows limits the wait for a subject to become idle.
	settleWindows = 25
	// lastWait is how long work is counted after the last turn. It covers one sync of the audit log.
	lastWait = time.Second
)

// measureIdle measures how much CPU each subject uses without calls.
func measureIdle(ctx context.Context, subjects []*subject) error {
	shares := make([][]float64, len(subjects))
	for range idleWindows {
		sample, err := sampleShares(ctx, subjects...)
		if err != nil {
			return err
		}
		for i := range subjects {
			shares[i] = append(shares[i], sample[i])
		}
	}
	for i, s := range subjects {
		slices.Sort(shares[i])
		s.meter.idle = shares[i][idleWindows/2]
	}
	return nil
}

// sampleShares returns the share of one CPU that each subject uses during the next window.
func sampleShares(ctx context.Context, subjects ...*subject) (shares []float64, err error) {
	var before []reading
	for _, s := range subjects {
		before = append(before, s.read())
	}
	err = pause(ctx, window, nil)
	for i, s := range subjects {
		shares = append(shares, s.read().share(before[i]))
	}
	return shares, err
}

// settle waits until the subject is idle again.
func (s *subject) settle(ctx context.Context) error {
	for range settleWindows {
		shares, err := sampleShares(ctx, s)
		if err != nil || shares[0] < 1.5*s.meter.idle+busyShare {
			return err
		}
	}
	return nil
}

// chargeLastTurns completes the costs of each subject's last turn.
func chargeLastTurns(ctx context.Context, subjects []*subject) error {
	err := pause(ctx, lastWait, nil)
	for _, s := range subjects {
		s.closeTurn()
	}
	return err
}

func (s *subject) read() reading { return reading{s.processorTime(), time.Now()} }

// processorTime returns the CPU time of the subject's processes.
func (s *subject) processorTime() (sum time.Duration) {
	for _, p := range s.processes {
		var t unix.Timespec
		if unix.ClockGettime(cpuClock(p.Cmd.Process.Pid), &t) == nil {
			sum += time.Duration(t.Nano())
		}
	}
	return sum
}

// cpuClock returns the ID of a process's CPU clock, as clock_getcpuclockid(3) does on Linux.
func cpuClock(pid int) int32 { return int32(^pid<<3 | 2) }
