//go:build netns

package integration_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// arm makes the node pause at the next hit of a failpoint. The returned function waits for that and
// reports whether it happened in time. The node must be killed afterward in either case, because it
// may have paused just after the timeout.
func (h *host) arm(point string) (await func(ctx context.Context, d time.Duration) (bool, error), err error) {
	before, err := h.timesApplied("stop")
	if err == nil {
		err = h.set("stop", point)
	}
	return func(ctx context.Context, d time.Duration) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		for {
			now, err := h.timesApplied("stop")
			if now > before || err != nil {
				return now > before, err
			}
			if !wait(ctx, time.After(5*time.Millisecond)) {
				break
			}
		}
		if err := os.Remove(filepath.Join(h.machine, "stop")); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		return true, nil // just now
	}, err
}

// draw returns one of the points at random.
func (b injection) draw(points ...string) string { return points[b.rand.IntN(len(points))] }

// killVoting kills the leader, and then another node while it is casting its vote.
func (c *chaos) killVoting(ctx context.Context, b injection) (bool, error) {
	leader := c.leader()
	if leader == nil {
		return false, nil
	}
	voter := c.hosts[b.others(c, leader)[0]]
	await, err := voter.arm("variable stored;" + b.draw("CurrentTerm", "LastVoteTerm", "LastVoteCand"))
	if err != nil {
		return false, err
	}
	leader.process().Kill()
	effective, err := await(ctx, 5*time.Second)
	voter.process().Kill()
	return effective, err
}

// killInSnapshot kills a node while it writes a snapshot.
func (c *chaos) killInSnapshot(ctx context.Context, b injection) (bool, error) {
	await, err := b.victim.arm(b.draw("snapshot begun", "snapshot written", "snapshot whole", "snapshot in place"))
	if err != nil {
		return false, err
	}
	effective, err := await(ctx, 10*time.Second)
	b.victim.process().Kill()
	return effective, err
}

// powerOffSending powers off the leader's machine while it is sending a snapshot.
func (c *chaos) powerOffSending(ctx context.Context, b injection) (bool, error) {
	leader := c.leader()
	if leader == nil {
		return false, nil
	}
	await, err := leader.arm("snapshot read")
	if err != nil {
		return false, err
	}
	behind := c.hosts[b.others(c, leader)[0]]
	behind.power.Lock()
	behind.process().Kill()
	leader.awaitNewSnapshots(ctx, 3*b.length)
	behind.power.Unlock()
	if effective, err := await(ctx, 10*time.Second); !effective || err != nil {
		leader.process().Kill()
		return false, err
	}
	return c.lose(ctx, leader, 0)
}

// awaitNewSnapshots waits up to d for the node to replace all of its current snapshots. Its log
// only goes back to the oldest snapshot, so a member that is down during that time will need a
// snapshot.
func (h *host) awaitNewSnapshots(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	list := func() []string {
		names, _ := filepath.Glob(filepath.Join(h.m.data, "raft", "snapshots", "*[0-9]")) // the pattern is valid
		return names
	}
	before := list()
	for wait(ctx, time.After(pollInterval)) {
		if now := list(); len(now) > 1 && !slices.ContainsFunc(now, func(name string) bool { return slices.Contains(before, name) }) {
			return
		}
	}
}
