//go:build netns

package integration_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A fault is one kind of injected failure.
type fault struct {
	name        string
	least, most time.Duration // bounds of its duration
	// inject injects the fault and then clears it. It reports whether an effect was observed.
	inject func(c *chaos, ctx context.Context, b injection) (effective bool, err error)
}

// An injection is a fault that is applied once, to one host.
type injection struct {
	fault
	victim *host
	length time.Duration
	rand   *rand.Rand // used only by this injection
}

// faults are injected one at a time, each together with one of concurrentFaults. The nodes report a
// concurrent fault's effects themselves, so these cannot be confused with those of other faults.
var (
	faults = []fault{
		{"kill -9", 0, 0, (*chaos).kill},
		{"SIGSTOP", time.Second, 8 * time.Second, (*chaos).pause},
		{"one node cut off", time.Second, 3 * time.Second, (*chaos).isolate},
		{"two sides", time.Second, 3 * time.Second, (*chaos).split},
		{"one way", time.Second, 3 * time.Second, (*chaos).cutIncoming},
		{"some links", time.Second, 3 * time.Second, (*chaos).cutSomeLinks},
		{"full disk", 1500 * time.Millisecond, 3 * time.Second, (*chaos).fill},
	}
	// severeFaults take longer. One is injected after every few ordinary
	// faults, in random order.
	severeFaults = []fault{
		{"no disk space", time.Second, 5 * time.Second, (*chaos).fillCompletely},
		{"full audit disk", time.Second, 8 * time.Second, (*chaos).fillAudit},
		{"hanging log", time.Second, 5 * time.Second, (*chaos).hang},
		{"unread log", time.Second, 5 * time.Second, (*chaos).closeLog},
		{"power failure", time.Second, 10 * time.Second, (*chaos).powerOff},
		{"off while sending", 5 * time.Second, 8 * time.Second, (*chaos).powerOffSending},
		{"short partition", 4 * time.Second, 6 * time.Second, (*chaos).isolateAny},
		{"kill in vote", 0, 0, (*chaos).killVoting},
		{"kill in snapshot", 0, 0, (*chaos).killInSnapshot},
		{"kill in leave", 200 * time.Millisecond, 1500 * time.Millisecond, (*chaos).killLeaving},
	}
	concurrentFaults = []fault{
		{"slow disk", time.Second, 2 * time.Second, (*chaos).slow},
		{"clock", 300 * time.Millisecond, 300 * time.Millisecond, (*chaos).skewClock},
	}
)

// newInjection picks a random duration for a fault. Short durations are more likely.
func newInjection(f fault, victim *host, seed uint64) injection {
	b := injection{fault: f, victim: victim, rand: rand.New(rand.NewPCG(seed, 0))}
	u := b.rand.Float64()
	b.length = f.least + time.Duration(u*u*u*float64(f.most-f.least))
	return b
}

func (c *chaos) kill(_ context.Context, b injection) (bool, error) {
	p := b.victim.process()
	select {
	case <-p.Exited:
		return false, nil
	default:
	}
	p.Kill()
	status, ok := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
	return ok && status.Signal() == syscall.SIGKILL, nil
}

// pause suspends a process.
func (c *chaos) pause(ctx context.Context, b injection) (bool, error) {
	p := b.victim.process().Cmd.Process
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return false, ignoreEnded(err)
	}
	wait(ctx, time.After(b.length))
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid)) // missing if the process has just exited
	return strings.Contains(string(stat), ") T "), ignoreEnded(p.Signal(syscall.SIGCONT))
}

// ignoreEnded ignores the error from signaling a process that has already exited.
func ignoreEnded(err error) error {
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// isolate cuts a node off from all others.
func (c *chaos) isolate(ctx context.Context, b injection) (bool, error) {
	return c.cut(ctx, b.length, between([]int{b.victim.at}, b.others(c, b.victim)))
}

// isolateAny is like isolate, but does not prefer the leader. It lasts long enough for a client to retry elsewhere.
func (c *chaos) isolateAny(ctx context.Context, b injection) (bool, error) {
	b.victim = c.hosts[b.rand.IntN(len(c.hosts))]
	return c.isolate(ctx, b)
}

// split partitions the cluster in two, with the victim in the minority.
func (c *chaos) split(ctx context.Context, b injection) (bool, error) {
	others := b.others(c, b.victim)
	few := (len(c.hosts)-1)/2 - 1 // in addition to the victim
	return c.cut(ctx, b.length, between(append([]int{b.victim.at}, others[:few]...), others[few:]))
}

// cutIncoming drops the packets that a node sends to the others, or those that they send to it.
func (c *chaos) cutIncoming(ctx context.Context, b injection) (bool, error) {
	var directedLinks []directedLink
	out := b.rand.IntN(2) == 0
	for _, other := range b.others(c, b.victim) {
		if out {
			directedLinks = append(directedLinks, directedLink{b.victim.at, other})
		} else {
			directedLinks = append(directedLinks, directedLink{other, b.victim.at})
		}
	}
	return c.cut(ctx, b.length, directedLinks)
}

// cutSomeLinks cuts the links between the leader and half of the other nodes, which can still reach
// each other.
func (c *chaos) cutSomeLinks(ctx context.Context, b injection) (bool, error) {
	leader := c.leader()
	if leader == nil {
		return false, nil
	}
	others := b.others(c, leader)
	return c.cut(ctx, b.length, between([]int{leader.at}, others[:len(others)/2]))
}

// others returns the indexes of all hosts but one, in random order.
func (b injection) others(c *chaos, than *host) (out []int) {
	for _, at := range b.rand.Perm(len(c.hosts)) {
		if at != than.at {
			out = append(out, at)
		}
	}
	return out
}

// between returns both directions of all links between two sides.
func between(a, b []int) (directedLinks []directedLink) {
	for _, i := range a {
		for _, j := range b {
			directedLinks = append(directedLinks, directedLink{i, j}, directedLink{j, i})
		}
	}
	return directedLinks
}

// cut drops packets for d. It has had an effect if a leader misses replies to lease heartbeats.
func (c *chaos) cut(ctx context.Context, d time.Duration, directedLinks []directedLink) (bool, error) {
	lost := c.lostHeartbeats()
	if err := c.net.cut(directedLinks); err != nil {
		return false, err
	}
	wait(ctx, time.After(d))
	err := c.net.heal(directedLinks)
	for at, n := range c.lostHeartbeats() {
		if n > lost[at] {
			return true, err
		}
	}
	return false, err
}

func (c *chaos) lostHeartbeats() (n []float64) {
	for _, m := range c.measure() {
		n = append(n, m[`kmsd_cluster_beats_total{result="lost"}`])
	}
	return n
}

// minFreeSpace is more disk space than a node uses while its disk is being filled.
const minFreeSpace = 256 << 10

// fill leaves so little disk space that the node refuses writes, or soon runs out and exits.
func (c *chaos) fill(ctx context.Context, b injection) (bool, error) {
	return b.fill(ctx, b.victim.m.data, minFreeSpace+b.rand.Int64N(diskSize/50-minFreeSpace))
}

// fillCompletely fills the disk completely.
func (c *chaos) fillCompletely(ctx context.Context, b injection) (bool, error) {
	return b.fill(ctx, b.victim.m.data, 0)
}

// fillAudit fills the audit log's disk completely.
func (c *chaos) fillAudit(ctx context.Context, b injection) (bool, error) {
	return b.fill(ctx, b.victim.volume(), 0)
}

// fill temporarily leaves only the given free space on one of the victim's disks.
func (b injection) fill(ctx context.Context, disk string, free int64) (bool, error) {
	signs := func() int {
		return b.victim.said(`msg="the disk of the data directory is nearly full"`) + b.victim.said("no space left on device")
	}
	before := signs()
	path := filepath.Join(disk, "ballast")
	f, err := os.Create(path)
	if err != nil {
		return false, err
	}
	err = growUntil(f, free)
	wait(ctx, time.After(b.length))
	return signs() > before, errors.Join(err, f.Close(), os.Remove(path))
}

// growUntil grows a file until only free bytes are left on its disk. It takes half of the excess at
// a time, because a node writes there, too, and an allocation that fails is undone completely.
func growUntil(f *os.File, free int64) error {
	for size := int64(0); ; {
		var space syscall.Statfs_t
		if err := syscall.Fstatfs(int(f.Fd()), &space); err != nil {
			return err
		}
		excess := int64(space.Bavail) - (free+space.Bsize-1)/space.Bsize // in blocks
		if excess <= 0 {
			return nil
		}
		step := max(excess/2, 1) * space.Bsize
		switch err := syscall.Fallocate(int(f.Fd()), 0, size, step); {
		case err == nil:
			size += step
		case !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EINTR):
			return err
		}
	}
}

// slow delays each sync of the Raft log.
func (c *chaos) slow(ctx context.Context, b injection) (bool, error) {
	delay := time.Duration(50+b.rand.IntN(500)) * time.Millisecond
	return b.victim.applyTemporarily(ctx, "disk", delay.String(), b.length, "0s")
}

// skewClock permanently changes a clock's rate, and steps the wall clock.
func (c *chaos) skewClock(ctx context.Context, b injection) (bool, error) {
	rate, step := 0.91+0.18*b.rand.Float64(), b.rand.IntN(5)-2
	setting := fmt.Sprintf("%.4f %ds", rate, step)
	return b.victim.applyTemporarily(ctx, "clock", setting, b.length, setting)
}

// applyTemporarily changes a setting of the node's machine for d, and reports whether the node was
// affected.
func (h *host) applyTemporarily(ctx context.Context, setting, value string, d time.Duration, after string) (bool, error) {
	before, err := h.timesApplied(setting)
	err = errors.Join(err, h.set(setting, value))
	wait(ctx, time.After(d))
	timesApplied, also := h.timesApplied(setting)
	return timesApplied > before, errors.Join(err, also, h.set(setting, after))
}
