package cluster_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A pausableClock is a system clock whose boot time can be paused, and does not catch up afterward.
type pausableClock struct {
	mu   sync.Mutex
	halt time.Duration // guarded by mu; the paused time, or 0 while running
	lost time.Duration // guarded by mu
}

func (c *pausableClock) Wall() time.Time { return time.Now() }

func (c *pausableClock) Boot() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.halt != 0 {
		return c.halt
	}
	return uptime() - c.lost
}

func (c *pausableClock) stop() {
	now := c.Boot()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.halt = now
}

func (c *pausableClock) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost, c.halt = uptime()-c.halt, 0
}

// A heartbeatBlocker blocks replies to lease heartbeats while it is closed.
type heartbeatBlocker struct {
	closed atomic.Bool
	came   atomic.Int64 // while it was closed
}

func (h *heartbeatBlocker) handle(ctx context.Context) {
	if !h.closed.Load() {
		return
	}
	h.came.Add(1)
	<-ctx.Done() // the leader times out and sends another heartbeat
}

// A newly elected leader knows nothing about the other members. When asked to remove one or to
// leave, it must poll them before it concludes that the rest have no quorum.
func TestNewLeaderHearsItsMembersBeforeItRefuses(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(ctx context.Context, lead *cluster.Node, other string) error{
		"a removal": func(ctx context.Context, lead *cluster.Node, other string) error {
			return lead.RemovePeer(ctx, other, false)
		},
		"its leaving": func(ctx context.Context, lead *cluster.Node, _ string) error { return lead.Leave(ctx, false, retired) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) { testNewLeaderPollsMembers(t, act) })
		})
	}
}

func testNewLeaderPollsMembers(t *testing.T, act func(context.Context, *cluster.Node, string) error) {
	var held heartbeatBlocker
	var clocks [3]pausableClock
	c := newCluster(t, 3, func(i int, cfg *cluster.Config) {
		shortIntervals(i, cfg)
		cfg.SetHeartbeatHook(held.handle)
		cfg.Clock = &clocks[i]
	})
	c.ready()
	old := c.leader()
	next, third := (old+1)%3, c.founded.NodeIDs[(old+2)%3]
	n := c.nodes[next]
	held.closed.Store(true)
	for i := range clocks {
		clocks[i].stop() // the time in which the others may answer does not pass
	}
	c.makeLeader(next)

	done := make(chan error, 1)
	go func() {
		for {
			err := act(t.Context(), n, third)
			var known *awstypes.Error
			// Once time passes again, the members' replies may come too late for this attempt.
			late := errors.As(err, &known) && known.Code == awstypes.CodeQuorum && !held.closed.Load()
			if !retryable(err) && !late {
				done <- err
				return
			}
			time.Sleep(pollInterval)
		}
	}()
	// If it were going to reject the request, it would have done so after two more
	// heartbeat timeouts.
	asked := held.came.Load()
	until(t, "more heartbeats", func() bool { return held.came.Load() >= asked+4 })
	select {
	case err := <-done:
		t.Fatalf("decided before the others were heard: %v", err)
	default:
	}
	held.closed.Store(false)
	until(t, "the members' answers", func() bool {
		return c.countAnswered() == 2
	})
	for i := range clocks {
		clocks[i].resume()
	}
	if err := <-done; err != nil {
		t.Errorf("with all members alive: %v", err)
	}
}

// makeLeader transfers leadership to a node.
func (c *testCluster) makeLeader(next int) {
	c.t.Helper()
	n := c.nodes[next]
	until(c.t, "the next leader", func() bool {
		if n.Status().Leads {
			return true
		}
		id := c.founded.NodeIDs[next]
		for _, m := range c.nodes {
			if m != n && m.Raft().State() == raft.Leader {
				_ = m.Raft().LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)).Error()
			}
		}
		return false
	})
}

// countAnswered counts the members that have replied to the leader.
func (c *testCluster) countAnswered() int {
	count := 0
	for _, n := range c.nodes {
		for _, m := range n.Status().Members { // only the leader has any
			if m.Any {
				count++
			}
		}
	}
	return count
}
