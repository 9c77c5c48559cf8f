package cluster_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantStopped waits until a node has stopped for the given reason, closes it and checks its files.
func (c *testCluster) wantStopped(i int, why error, erased bool) {
	c.t.Helper()
	n := c.nodes[i]
	select {
	case <-n.Fatal():
	case <-time.After(waitTimeout):
		c.t.Fatal("the node keeps running")
	}
	if code, err := n.FatalError(); code != 0 || !errors.Is(err, why) {
		c.t.Errorf("FatalError: %d, %v; want 0, %v", code, err, why)
	}
	c.stop(i)
	for _, name := range []string{"seal", "tls", "raft"} {
		if _, err := os.Stat(filepath.Join(c.dirs[i], name)); erased != os.IsNotExist(err) {
			c.t.Errorf("%s: %v, want it erased: %v", name, err, erased)
		}
	}
	if _, err := os.Stat(filepath.Join(c.dirs[i], "REMOVED")); err != nil {
		c.t.Error(err)
	}
	if _, err := cluster.Open(c.t.Context(), c.config(i)); !errors.Is(err, cluster.ErrRemoved) {
		c.t.Errorf("Open: %v, want ErrRemoved", err)
	}
}

func wantCode(t *testing.T, err error, code string) {
	t.Helper()
	var known *awstypes.Error
	if !errors.As(err, &known) || known.Code != code {
		t.Errorf("%v, want %s", err, code)
	}
}

// retired has no clients to wait for.
func retired(context.Context) error { return nil }

// mustNotRetire returns a retire function for cases in which Leave must not call it.
func mustNotRetire(t *testing.T) func(context.Context) error {
	return func(context.Context) error {
		t.Error("the node's clients were drained")
		return nil
	}
}

// leave makes node i leave. It retries, because a new leader may not have heard from the others yet.
func (c *testCluster) leave(i int) {
	c.t.Helper()
	until(c.t, "the node may leave", func() bool {
		err := c.nodes[i].Leave(c.t.Context(), false, retired)
		if err != nil {
			c.t.Log(err)
		}
		return err == nil
	})
}

// remove removes member i through another member. As with leave, members may briefly appear to be
// down.
func (c *testCluster) remove(through, i int) {
	c.t.Helper()
	until(c.t, "the member may be removed", func() bool {
		err := c.nodes[through].RemovePeer(c.t.Context(), c.founded.NodeIDs[i], false)
		if err != nil {
			c.t.Log(err)
		}
		return err == nil
	})
}

func TestFollowerAndLeaderLeaveUnderLoad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		fourth := c.join(0)
		c.role(fourth, cluster.RoleNonvoter)
		l := c.startLoad(fourth)
		l.more(20)
		_, others := c.split()
		follower := others[0] // the fourth one is the last of them
		c.leave(follower)
		if err := c.nodes[follower].Ready(); err == nil {
			t.Error("a node that has left is ready")
		}
		c.wantStopped(follower, cluster.ErrLeft, true)
		l.more(20)
		c.role(fourth, cluster.RoleVoter) // three again
		lead := c.leader()
		if lead == fourth {
			t.Log("the load runs on the node that leaves")
		}
		c.leave(lead)
		c.wantStopped(lead, cluster.ErrLeft, true)
		if lead != fourth {
			l.more(20)
		}
		acked := l.end()
		c.serving()
		c.wantKeys(acked)
		c.wantEqual()
		for i, n := range c.nodes {
			if n != nil && len(n.Machine().View().Nodes()) != 2 {
				t.Errorf("node %d knows %d members, want 2", i, len(n.Machine().View().Nodes()))
			}
		}
	})
}

// A leaving node serves until its clients are drained. If draining fails, it remains a member.
func TestLeavingNodeServesUntilItsClientsAreGone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		lead := c.leader()
		for _, i := range []int{(lead + 1) % 3, lead} {
			n := c.nodes[i]
			asked := 0
			stays := errors.New("the clients stay")
			serves := func(context.Context) error {
				asked++
				if id := c.forward(i); !c.has(i, id) {
					t.Error("a node that is about to leave does not serve")
				}
				return stays
			}
			until(t, "the node is asked to drain its clients", func() bool { return errors.Is(n.Leave(t.Context(), false, serves), stays) })
			if asked != 1 {
				t.Errorf("the clients were drained %d times", asked)
			}
			until(t, "the node that stays after all serves", func() bool { return n.Ready() == nil })
			c.forward(i)
		}
		if got := c.leader(); got != lead {
			t.Errorf("node %d leads instead of node %d", got, lead)
		}
		c.leave((lead + 1) % 3)
		c.wantStopped((lead+1)%3, cluster.ErrLeft, true)
	})
}

// The leader cannot write while a member tries to leave, and the caller gives up. The node remains
// a member: it gets leases, and counts toward the quorum when another node tries to leave.
func TestMemberThatStaysAfterAllCounts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, 3, all(shortIntervals, stableLeader, func(_ int, cfg *cluster.Config) {
			cfg.Host.DiskSpace = func() (free, total uint64) {
				if full.Load() {
					return 1, 100
				}
				return 50, 100
			}
		}))
		c.ready()
		const lead, stays, leaves = 0, 1, 2
		told := func() (m lease.Member) {
			for _, m := range c.nodes[lead].Status().Members {
				if m.ID == c.founded.NodeIDs[stays] {
					return m
				}
			}
			return m
		}
		until(t, "the leader gives leases", func() bool { return told().Until != 0 })
		full.Store(true)
		c.nodes[lead].MeasureDisk()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- c.nodes[stays].Leave(ctx, false, retired) }()
		until(t, "the leader has taken the member's leases", func() bool { return told().Until == 0 })
		cancel()
		if err := <-done; !retryable(err) {
			t.Errorf("leaving while the leader cannot write: %v", err)
		}
		until(t, "the member has a lease", func() bool {
			_, _, ok := c.nodes[stays].Lease()
			return ok
		})
		full.Store(false)
		c.nodes[lead].MeasureDisk()
		c.role(stays, cluster.RoleVoter)
		c.leave(leaves)
		c.wantStopped(leaves, cluster.ErrLeft, true)
		c.ready()
		c.wantWriteVisible(stays)
	})
}

// A gatedStore runs a callback before it writes commands of a given type.
type gatedStore struct {
	raft.LogStore
	kind   fsm.Type
	before func()
}

func (s *gatedStore) StoreLogs(logs []*raft.Log) error {
	for _, l := range logs {
		if l.Type == raft.LogCommand && kindOf(l) == s.kind {
			s.before()
		}
	}
	return s.LogStore.StoreLogs(logs)
}

// The cluster removes a leaving member, which cannot reach any node to confirm that. Its caller
// gets an unknown outcome. When it reconnects, it completes leaving and erases its keys.
func TestLeavingOfUnknownOutcome(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const lead, leaves = 0, 1
		var c *testCluster
		lose := func() { c.isolate(leaves, true) }
		c = found(t, 3, all(shortIntervals, stableLeader, func(i int, cfg *cluster.Config) {
			if i == lead {
				cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore { return &gatedStore{l, fsm.TypeNodeRemove, lose} }
			}
		}))
		c.startAll()
		c.ready()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- c.nodes[leaves].Leave(ctx, false, retired) }()
		until(t, "the removal", func() bool {
			_, removed := c.nodes[lead].Machine().View().Removed(c.founded.NodeIDs[leaves])
			return removed
		})
		cancel()
		if err := <-done; !errors.Is(err, awstypes.ErrOutcomeUnknown) {
			t.Errorf("leaving without an answer: %v, want ErrOutcomeUnknown", err)
		}
		c.isolate(leaves, false)
		c.wantStopped(leaves, cluster.ErrLeft, true)
		c.ready()
		c.wantWriteVisible(2)
	})
}

// The only voter leaves, so the non-voter is promoted first.
func TestFounderLeavesTheSecondNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		second := c.join(0)
		c.role(second, cluster.RoleNonvoter)
		id := c.forward(0)
		c.leave(0)
		c.wantStopped(0, cluster.ErrLeft, true)
		c.serving()
		c.wantKeys([]string{id})
		c.forward(second)
		wantCode(t, c.nodes[second].Leave(t.Context(), false, mustNotRetire(t)), awstypes.CodeQuorum)
		if err := c.nodes[second].Leave(t.Context(), true, mustNotRetire(t)); err != nil {
			t.Errorf("forced to leave, the last node: %v", err)
		}
		c.wantStopped(second, cluster.ErrLeft, true)
	})
}

func TestQuorumIsNotLost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, all(shortIntervals, stableLeader))
		c.ready()
		const lead, dead, alive = 0, 1, 2
		c.stop(dead) // a moment ago it answered
		leave := func(i int) func() error {
			return func() error { return c.nodes[i].Leave(t.Context(), false, mustNotRetire(t)) }
		}
		remove := func(through int, id string) func() error {
			return func() error { return c.nodes[through].RemovePeer(t.Context(), id, false) }
		}
		for what, refused := range map[string]struct {
			code string
			try  func() error
		}{
			"the leader removes the follower": {awstypes.CodeQuorum, remove(lead, c.founded.NodeIDs[alive])},
			"the leader leaves":               {awstypes.CodeQuorum, leave(lead)},
			"the follower leaves":             {awstypes.CodeQuorum, leave(alive)},
			"the follower removes the leader": {awstypes.CodeConflict, remove(alive, c.founded.NodeIDs[lead])},
			"a stranger is removed":           {awstypes.CodeNotFound, remove(lead, newKeyID())},
		} {
			wantCode(t, retry(t, what, refused.try), refused.code)
		}
		c.ready() // after the refusals
		c.forward(alive)
		// The dead one can go.
		for range 2 { // again: nothing to do
			c.remove(alive, dead)
		}
		for _, m := range c.nodes[lead].Status().Members {
			if m.ID == c.founded.NodeIDs[dead] {
				t.Errorf("the leader tracks a member that was removed: %+v", m)
			}
		}
		c.forward(alive)
	})
}

// A dead node is removed. Its directory, even if unsealed, no longer completes a handshake. When
// the node is restarted, it learns of its removal from the signed statement.
func TestRemovedNodeComesBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		lead := c.leader()
		dead := (lead + 1) % 3
		stolen := c.nodes[dead].Credentials()
		oldPin := c.nodes[lead].Credentials().Issuer()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		target := c.nodes[lead].Addr().String()
		if err := cluster.Handshake(ctx, c.net.Machine(dead), target, stolen, c.founded.NodeIDs[lead]); err != nil {
			t.Fatalf("a member's handshake: %v", err)
		}
		c.stop(dead)
		c.remove(lead, dead)
		if err := cluster.Handshake(ctx, c.net.Machine(dead), target, stolen, c.founded.NodeIDs[lead]); err == nil {
			t.Error("the removed node's key is still accepted")
		}
		// Neither does a new certificate for another node from the CA that it knew.
		c.rotated(oldPin)
		c.start(dead)
		c.wantStopped(dead, cluster.ErrRemoved, false)
		c.forward(lead)
		// Another node can replace it.
		again := c.join(lead)
		c.role(again, cluster.RoleVoter)
		c.wantEqual()
	})
}

// rotated waits until every running node trusts exactly one CA, which is not the old one, and has a
// certificate from it.
func (c *testCluster) rotated(old [32]byte) {
	c.t.Helper()
	until(c.t, "the rotation", func() bool {
		for _, n := range c.nodes {
			if n == nil {
				continue
			}
			a := n.Machine().View().Authority()
			if a == nil || a.Next != nil || len(a.Trusted) != 1 {
				return false
			}
			current, err := trust.CertificateSPKI(a.Current.Cert)
			creds := n.Credentials()
			if err != nil || current == old || creds.Issuer() != current || creds.Trusts(old) {
				return false
			}
			if g := n.Machine().View().GossipKeys(); len(g.Keys) != 1 {
				return false
			}
		}
		return true
	})
}

// A running node is removed. All its connections are closed, and it stops.
func TestRunningNodeIsRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, all(shortIntervals, stableLeader))
		c.ready()
		const lead, gone = 0, 1
		l := c.startLoad(lead)
		l.more(10)
		until(t, "the node removes itself", func() bool {
			select {
			case <-c.nodes[gone].Fatal(): // it may never hear the answer
				return true
			default:
			}
			err := c.nodes[gone].RemovePeer(t.Context(), c.founded.NodeIDs[gone], false)
			if err != nil {
				t.Log(err)
			}
			return err == nil
		})
		c.wantStopped(gone, cluster.ErrRemoved, false)
		l.more(10)
		acked := l.end()
		c.serving()
		c.wantKeys(acked)
		c.wantEqual()
	})
}

// The leader dies during a rotation that a member has stalled. The next leader resumes it.
func TestRotationSurvivesTheLeader(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 5, shortIntervals)
		c.ready()
		gone := c.join(0) // without a vote, so that three of five are left
		lead, others := c.split()
		down := others[0]
		old := c.nodes[lead].Credentials().Issuer()
		c.stop(down)
		c.remove(lead, gone)
		c.wantStopped(gone, cluster.ErrRemoved, false)
		if a := c.nodes[lead].Machine().View().Authority(); a.Next == nil {
			t.Error("the rotation does not wait for the member that is down")
		}
		c.stop(lead)
		for _, n := range c.nodes { // two of four voters: a leader lasts only briefly
			if n != nil && n.Machine().View().Authority().Next == nil {
				t.Error("the rotation does not wait for the members that are down")
			}
		}
		c.start(lead)
		c.start(down)
		c.ready()
		c.rotated(old)
		c.forward(down)
		c.wantEqual()
	})
}
