package cluster_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// One member holds the version as a follower, while it is down, and as the leader.
func TestOneMemberHoldsTheVersion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const holder = 2
		var released atomic.Bool
		c := newCluster(t, 3, all(shortIntervals, stableLeader, func(i int, cfg *cluster.Config) {
			cfg.SetVersions(1, 2)
			cfg.HoldVersion = i == holder && !released.Load()
		}))
		c.ready()
		id := c.forward(0)
		wantHeld := func(when string) {
			t.Helper()
			if got := c.reconcile(); got != 1 {
				t.Fatalf("cluster version %d %s", got, when)
			}
			c.wantGated(id)
		}
		leadBy := func(i int) {
			id := c.nodes[i].Status().NodeID
			until(t, "the leadership transfer", func() bool {
				leader := c.leader()
				if leader != i {
					_ = c.nodes[leader].Raft().LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)).Error() // repeated
				}
				return leader == i
			})
			c.ready()
		}
		leadBy(0)
		c.supports(2, 2, 1)
		wantHeld("while the holder follows")
		leadBy(holder)
		c.supports(2, 2, 1)
		wantHeld("while the holder leads")

		c.stop(holder)
		until(t, "the member is missed", func() bool { return c.silent(holder) })
		wantHeld("while the holder is down")
		c.start(holder)
		c.supports(2, 2, 1)
		wantHeld("after the holder has returned")

		c.stop(holder)
		released.Store(true)
		c.start(holder)
		for _, n := range c.nodes {
			until(t, "the new version", func() bool { return n.Status().ClusterVersion == 2 })
		}
		c.ready()
		c.wantNotGated(id)
	})
}

func TestHoldKeepsNoVersionBelowTheFloor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		log := new(testtext.Buffer)
		c := newCluster(t, 3, all(shortIntervals, stableLeader, func(_ int, cfg *cluster.Config) {
			cfg.SetBuildVersions()
			cfg.HoldVersion = true
			cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		}))
		c.ready()
		until(t, "the notice", func() bool { return bytes.Contains(log.Bytes(), []byte(cluster.HoldFloorNotice)) })
		time.Sleep(5 * time.Second)
		if got := c.reconcile(); got != fsm.FloorVersion {
			t.Errorf("cluster version %d, want %d", got, fsm.FloorVersion)
		}
	})
}
