package cluster_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

const year = 365 * 24 * time.Hour

// passed waits until the leader's Passed returns a time.
func (c *testCluster) passed() time.Time {
	c.t.Helper()
	var out time.Time
	until(c.t, "the leader knows the members' clocks", func() bool {
		t, ok := c.nodes[c.leader()].Passed(c.t.Context())
		out = t
		return ok
	})
	return out
}

// wantNow checks that a time is not in the future and is recent.
func wantNow(t *testing.T, got time.Time) {
	t.Helper()
	if behind := time.Since(got); behind < 0 || behind > 10*time.Second {
		t.Errorf("passed: %v, which is %v ago", got, behind)
	}
}

func TestOneFastClockDoesNotAdvanceTime(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clocks [3]steppedClock
		c := newCluster(t, 3, all(stableLeader, func(i int, cfg *cluster.Config) { cfg.Clock = &clocks[i] }))
		c.ready()
		wantNow(t, c.passed())
		f := c.followers()
		for _, i := range f {
			if got, ok := c.nodes[i].Passed(t.Context()); ok {
				t.Errorf("the follower %d says that %v has passed", i, got)
			}
		}
		clocks[f[0]].ahead.Store(int64(year))
		until(t, "the wrong clock is known", func() bool { return c.nodes[f[0]].Ready() != nil })
		for range 100 {
			wantNow(t, c.passed())
		}
		clocks[f[0]].ahead.Store(-int64(year))
		until(t, "the wrong clock is known", func() bool { return c.nodes[f[0]].Status().ClockAhead < -year/2 })
		for range 100 {
			wantNow(t, c.passed())
		}
		clocks[f[0]].ahead.Store(0)
		c.ready()

		// With one member gone the other two must both be past.
		lead := c.leader()
		f = c.followers()
		c.stop(f[0])
		clocks[f[1]].ahead.Store(int64(year))
		if c.leader() == lead {
			wantNow(t, c.passed())
		}
	})
}

// A leader whose clock is a year ahead reports no time. The next leader reports the correct one.
func TestLeaderWithAWrongClockKnowsNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clocks [3]steppedClock
		c := newCluster(t, 3, func(i int, cfg *cluster.Config) { cfg.Clock = &clocks[i] })
		c.ready()
		lead := c.leader()
		end := c.checkNeverEarly()
		clocks[lead].ahead.Store(int64(year))
		until(t, "the clock is known to be wrong", func() bool { return c.nodes[lead].Status().ClockAhead > year/2 })
		if got, ok := c.nodes[lead].Passed(t.Context()); ok {
			t.Errorf("a leader with a wrong clock says that %v has passed", got)
		}
		c.awaitOtherLeader(lead)
		wantNow(t, c.passed())
		end()
	})
}

// A member's clock is corrected, and the leader's becomes wrong before the leader learns of that.
// Two of the three clocks were never wrong simultaneously.
func TestClocksGoWrongInTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clocks [3]steppedClock
		c := newCluster(t, 3, func(i int, cfg *cluster.Config) { cfg.Clock = &clocks[i] })
		c.ready()
		for range 3 {
			lead, others := c.split()
			member := others[0]
			clocks[member].ahead.Store(int64(year))
			until(t, "the wrong clock is known", func() bool { return c.nodes[member].Ready() != nil })
			end := c.checkNeverEarly()
			clocks[member].ahead.Store(0)
			clocks[lead].ahead.Store(int64(year))
			c.awaitOtherLeader(lead)
			end()
			clocks[lead].ahead.Store(0)
			c.ready()
		}
	})
}

// checkNeverEarly polls Passed on all nodes until end is called, and fails if it returns a future
// time.
func (c *testCluster) checkNeverEarly() (end func()) {
	var early atomic.Int64
	watching := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			for _, n := range c.nodes {
				if got, ok := n.Passed(c.t.Context()); ok && time.Until(got) > 0 {
					early.Add(1)
				}
			}
			select {
			case <-watching:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	end = sync.OnceFunc(func() {
		close(watching)
		<-done
		if n := early.Load(); n > 0 {
			c.t.Errorf("a time that is not past was said to be %d times", n)
		}
	})
	c.t.Cleanup(end)
	return end
}

// awaitOtherLeader waits until a node other than i is the leader.
func (c *testCluster) awaitOtherLeader(i int) {
	c.t.Helper()
	until(c.t, "another node leads", func() bool {
		for j, n := range c.nodes {
			if j != i && n.Status().Leads {
				return true
			}
		}
		return false
	})
}

// A runningClock is a system clock whose uptime a test can advance.
type runningClock struct{ longer atomic.Int64 }

func (c *runningClock) Boot() time.Duration {
	return uptime() + time.Duration(c.longer.Load())
}
func (c *runningClock) Wall() time.Time { return time.Now() }

func TestSingleNodeWaitsForItsClock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock runningClock
		clock.longer.Store(int64(year)) // the machine's uptime is not the node's
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) { cfg.Clock = &clock })
		c.serving()
		if got, ok := c.nodes[0].Passed(t.Context()); ok {
			t.Errorf("a node that has just started says that %v has passed", got)
		}
		clock.longer.Add(int64(10 * time.Minute))
		wantNow(t, c.passed())
		c.stop(0)
		c.start(0)
		c.serving()
		if got, ok := c.nodes[0].Passed(t.Context()); ok {
			t.Errorf("a node that has started again says that %v has passed", got)
		}
	})
}

func TestCertificateFromTheFutureIsRenewed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var clock steppedClock
		c := newCluster(t, 1, func(_ int, cfg *cluster.Config) {
			cfg.Clock = &clock
			cfg.SetRenewEvery(time.Second)
		})
		c.serving()
		isAhead := func() bool { return time.Until(c.nodes[0].Status().CertificateEnds) > year }
		clock.ahead.Store(int64(3 * year))
		until(t, "a certificate from the future", isAhead)
		clock.ahead.Store(0)
		until(t, "a current certificate", func() bool { return !isAhead() })
	})
}
