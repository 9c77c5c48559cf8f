package server_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A pausingDisk holds a node's audit records back. Like the real log, it counts as blocked only once something waits.
type pausingDisk struct {
	paused       atomic.Bool
	full         atomic.Bool
	waitingSince atomic.Pointer[time.Time]
}

func (d *pausingDisk) pause(length time.Duration) {
	d.paused.Store(true)
	time.AfterFunc(length, d.resume)
}

func (d *pausingDisk) resume() {
	d.paused.Store(false)
	d.waitingSince.Store(nil)
}

func (d *pausingDisk) touch() {
	if d.paused.Load() {
		d.noteWaiting(0)
	}
}

// noteWaiting pretends that a record has waited for the given time.
func (d *pausingDisk) noteWaiting(waited time.Duration) {
	d.waitingSince.CompareAndSwap(nil, new(time.Now().Add(-waited)))
}

func (d *pausingDisk) blocked() time.Duration {
	if since := d.waitingSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

type pausingTrail struct {
	service.AuditLog
	disk *pausingDisk
}

func (p pausingTrail) Healthy() error {
	if p.disk.full.Load() {
		return store.ErrUnhealthy
	}
	return p.AuditLog.Healthy()
}

func (p pausingTrail) Append(ctx context.Context, r *audit.Record) error {
	p.disk.touch()
	for p.disk.paused.Load() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return p.AuditLog.Append(ctx, r)
}

// expectReady checks both forms of /readyz, and whether the node would send its clients away.
func (c *illCluster) expectReady(i int, want bool) {
	c.t.Helper()
	for _, path := range []string{"/readyz", "/readyz?stale"} {
		r, _ := http.NewRequest(http.MethodGet, c.Endpoint(i)+path, nil) // the URL is valid
		status, _ := c.send(r)
		cannotServe := c.Nodes[i].Server.CannotServe()
		if (status == http.StatusOK) != want || cannotServe == want {
			c.t.Errorf("node %d, blocked for %v: %s returned %d; cannot serve: %v", i, c.disks[i].blocked(), path, status, cannotServe)
		}
	}
}

func (c *illCluster) expectServed(i int, operation string) {
	if status, closed := c.callNode(i, operation); status != http.StatusOK || closed {
		c.t.Errorf("%s on node %d: got %d, closed %v", operation, i, status, closed)
	}
}

func TestPauseOfAllAuditDisksOnlyDelaysCalls(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		nodes int
		sync  bool
		skew  time.Duration // between the nodes' first records, and between the ends of their pauses
	}{
		{name: "one node", nodes: 1},
		{name: "three nodes", nodes: 3},
		{name: "one after another", nodes: 3, skew: 300 * time.Millisecond},
		{name: "with synced records", nodes: 3, sync: true, skew: 500 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const length = 8500 * time.Millisecond
				c := startIllCluster(t, tt.nodes, 0, func(cfg *server.Config) { cfg.AuditSync = tt.sync })
				var calls sync.WaitGroup
				defer calls.Wait()
				for i := range c.Nodes {
					calls.Go(func() {
						time.Sleep(time.Duration(i) * tt.skew)
						c.disks[i].pause(length)
						calls.Go(func() { c.expectServed(i, "CreateKey") })
						c.expectServed(i, "ListKeys")
					})
				}
				for began := time.Now(); time.Since(began) < length+2*time.Second && !t.Failed(); {
					time.Sleep(50 * time.Millisecond)
					for i := range c.Nodes {
						c.expectReady(i, true)
					}
				}
			})
		})
	}
}

// A client with one node's address cannot retry on another.
func TestPauseOnlyDelaysCallsBesideIdleNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startIllCluster(t, 3, 0)
		for i := range c.Nodes {
			c.disks[i].pause(9 * time.Second)
		}
		c.expectServed(0, "ListKeys")
	})
}

func TestLateNewsOfAPauseFailsNoCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startIllCluster(t, 3, 0)
		late := (c.Leader() + 1) % 3
		var calls sync.WaitGroup
		for i := range c.Nodes {
			if i != late {
				go c.network.Hold(1200*time.Millisecond, memnet.Route{From: late, To: i})
			}
			c.disks[i].pause(8 * time.Second)
			calls.Go(func() { c.expectServed(i, "ListKeys") })
		}
		time.Sleep(time.Second)
		c.expectReady(late, false)
		time.Sleep(time.Second)
		c.expectReady(late, true)
		calls.Wait()
	})
}

func TestBlockedAuditDiskEndsReadiness(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const ms = time.Millisecond
	for _, tt := range []struct {
		name            string
		nodes           int
		sync            bool
		other           func(c *illCluster, i int) // prepares another node
		ready, notReady time.Duration
	}{
		{name: "the others are well", nodes: 3, ready: 700 * ms, notReady: 750 * ms},
		{name: "with synced records", nodes: 3, sync: true, ready: 1900 * ms, notReady: 2000 * ms},
		{name: "there is no other", nodes: 1, ready: 9900 * ms, notReady: 10_000 * ms},
		{name: "the others are blocked too", nodes: 3, ready: 9900 * ms, notReady: 10_000 * ms, other: func(c *illCluster, i int) {
			c.disks[i].noteWaiting(0)
			c.disks[(i+1)%3].noteWaiting(0)
		}},
		{name: "the others recover first", nodes: 3, ready: 9900 * ms, notReady: 10_000 * ms, other: func(c *illCluster, i int) {
			c.disks[i].pause(3 * time.Second)
			c.disks[(i+1)%3].pause(5 * time.Second)
		}},
		{name: "one is free and one is blocked", nodes: 3, ready: 700 * ms, notReady: 1000 * ms, other: func(c *illCluster, i int) {
			c.disks[i].noteWaiting(0)
		}},
		{name: "one is draining and one is blocked", nodes: 3, ready: 9900 * ms, notReady: 10_000 * ms, other: func(c *illCluster, i int) {
			c.Nodes[i].Server.Drain(c.t.Context())
			c.disks[(i+1)%3].noteWaiting(0)
		}},
		{name: "one is not ready and one is blocked", nodes: 3, ready: 9900 * ms, notReady: 10_000 * ms, other: func(c *illCluster, i int) {
			c.disks[i].full.Store(true)
			c.disks[(i+1)%3].noteWaiting(0)
		}},
		{name: "another has one slow write", nodes: 3, ready: 700 * ms, notReady: 1300 * ms, other: func(c *illCluster, i int) {
			c.disks[i].noteWaiting(0)
			c.disks[i].pause(500 * ms)
		}},
		{name: "a pause is over", nodes: 3, ready: 700 * ms, notReady: 750 * ms, other: func(c *illCluster, _ int) {
			for i := range c.Nodes {
				c.disks[i].noteWaiting(0)
				c.disks[i].pause(2 * time.Second)
			}
			time.Sleep(2100 * ms)
		}},
		{name: "another has failed", nodes: 3, ready: 700 * ms, notReady: 750 * ms, other: func(c *illCluster, i int) {
			c.disks[i].noteWaiting(10 * time.Second)
		}},
		{name: "another is silent", nodes: 3, ready: 700 * ms, notReady: 750 * ms, other: func(c *illCluster, i int) {
			c.disks[i].noteWaiting(0)
			c.ill = i
			c.cut()
		}},
		{name: "one is silent and one is blocked", nodes: 3, ready: 9900 * ms, notReady: 10_000 * ms, other: func(c *illCluster, i int) {
			c.disks[(i+1)%3].noteWaiting(0)
			c.ill = i
			c.cut()
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startIllCluster(t, tt.nodes, 0, func(cfg *server.Config) { cfg.AuditSync = tt.sync })
				ill := c.Leader()
				if tt.other != nil {
					tt.other(c, (ill+1)%3)
				}
				c.disks[ill].noteWaiting(0)
				time.Sleep(tt.ready)
				c.expectReady(ill, true)
				time.Sleep(tt.notReady - tt.ready)
				c.expectReady(ill, false)
			})
		})
	}
}
