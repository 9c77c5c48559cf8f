package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestQuorumOf(t *testing.T) {
	t.Parallel()
	voter := func(healthy bool) cluster.MemberStatus {
		return cluster.MemberStatus{Role: cluster.RoleVoter, Healthy: healthy}
	}
	leader := cluster.MemberStatus{Role: cluster.RoleLeader, Healthy: true}
	other := cluster.MemberStatus{Role: cluster.RoleNonvoter, Healthy: true}
	admitted := cluster.MemberStatus{Role: cluster.RoleAdmitted, Healthy: true}
	for name, tt := range map[string]struct {
		members []cluster.MemberStatus
		want    cluster.Quorum
	}{
		"one":                        {[]cluster.MemberStatus{leader}, cluster.Quorum{Voters: 1, Healthy: 1, Needed: 1}},
		"one and two without a vote": {[]cluster.MemberStatus{other, leader, admitted}, cluster.Quorum{Voters: 1, Healthy: 1, Needed: 1}},
		"two":                        {[]cluster.MemberStatus{leader, voter(true)}, cluster.Quorum{Voters: 2, Healthy: 2, Needed: 2}},
		"three":                      {[]cluster.MemberStatus{voter(true), leader, voter(true)}, cluster.Quorum{Voters: 3, Healthy: 3, Needed: 2, FailureTolerance: 1}},
		"three, one is down":         {[]cluster.MemberStatus{voter(false), leader, voter(true)}, cluster.Quorum{Voters: 3, Healthy: 2, Needed: 2}},
		"three, two are down":        {[]cluster.MemberStatus{voter(false), leader, voter(false)}, cluster.Quorum{Voters: 3, Healthy: 1, Needed: 2}},
		"four":                       {[]cluster.MemberStatus{voter(true), leader, voter(true), voter(true)}, cluster.Quorum{Voters: 4, Healthy: 4, Needed: 3, FailureTolerance: 1}},
		"four, one is down":          {[]cluster.MemberStatus{voter(true), leader, voter(true), voter(false), other}, cluster.Quorum{Voters: 4, Healthy: 3, Needed: 3}},
		"five":                       {[]cluster.MemberStatus{voter(true), leader, voter(true), voter(true), voter(true)}, cluster.Quorum{Voters: 5, Healthy: 5, Needed: 3, FailureTolerance: 2}},
	} {
		if got := cluster.QuorumOf(tt.members); got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

// quorum waits until the leader reports the given quorum.
func (c *testCluster) quorum(want cluster.Quorum) {
	c.t.Helper()
	var got cluster.Quorum
	for end := time.Now().Add(waitTimeout); got != want; time.Sleep(pollInterval) {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		members, err := c.nodes[c.leader()].Members(ctx)
		cancel()
		if err == nil {
			got = cluster.QuorumOf(members)
		}
		if time.Now().After(end) {
			c.t.Fatalf("the leader sees %+v, want %+v", got, want)
		}
	}
}

// The cluster goes from three voters to one and back to three. Two voters remain two: every
// acknowledged write is on both disks, and neither can commit without the other.
func TestTwoVoters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		registries := map[int]*prometheus.Registry{}
		c := newCluster(t, 3, func(i int, cfg *cluster.Config) {
			shortIntervals(i, cfg)
			registries[i] = prometheus.NewRegistry() // a restarted node is a new Node
			cfg.Registerer = registries[i]
		})
		c.ready()
		c.quorum(cluster.Quorum{Voters: 3, Healthy: 3, Needed: 2, FailureTolerance: 1})
		c.wantGauge(registries, 1)
		old := c.nodes[0].Credentials().Issuer()
		c.leave(2)
		c.wantStopped(2, cluster.ErrLeft, true)
		c.ready()
		c.quorum(cluster.Quorum{Voters: 2, Healthy: 2, Needed: 2})
		c.wantGauge(registries, 0)
		c.reconcile() // nothing is to be changed
		c.quorum(cluster.Quorum{Voters: 2, Healthy: 2, Needed: 2})

		both := c.forward(0)
		c.rotated(old) // otherwise the third node's token would soon pin an old CA
		for i := range 2 {
			other := 1 - i
			c.ready()
			c.stop(i)
			c.wantNoQuorum(other, both)
			c.start(i)
			c.ready()
			c.forward(i)
		}

		// A third one votes again; without it the second may leave, too.
		third := c.join(0)
		c.role(third, cluster.RoleVoter)
		c.quorum(cluster.Quorum{Voters: 3, Healthy: 3, Needed: 2, FailureTolerance: 1})
		c.stop(third)
		c.quorum(cluster.Quorum{Voters: 3, Healthy: 2, Needed: 2})
		c.start(third)
		c.ready()
		c.leave(third)
		c.wantStopped(third, cluster.ErrLeft, true)
		c.leave(1)
		c.wantStopped(1, cluster.ErrLeft, true)
		c.ready()
		c.quorum(cluster.Quorum{Voters: 1, Healthy: 1, Needed: 1})
		c.forward(0)
		if !c.has(0, both) {
			t.Error("the last node lacks a key")
		}
	})
}

// wantGauge waits until the leader's metric has a value and the others' have none.
func (c *testCluster) wantGauge(registries map[int]*prometheus.Registry, want float64) {
	c.t.Helper()
	until(c.t, "the metric of the failure tolerance", func() bool {
		for i, n := range c.nodes {
			if n == nil {
				continue
			}
			value := -1.0
			if n.Status().Leads {
				value = want
			}
			if gaugeOf(c.t, registries[i], "kmsd_cluster_failure_tolerance") != value {
				return false
			}
		}
		return true
	})
}

func gaugeOf(t testing.TB, r *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// Five become four, which tolerate one failure as three do, and five again.
func TestFourVoters(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 5, shortIntervals)
		c.ready()
		c.quorum(cluster.Quorum{Voters: 5, Healthy: 5, Needed: 3, FailureTolerance: 2})
		c.leave(4)
		c.wantStopped(4, cluster.ErrLeft, true)
		c.ready()
		c.quorum(cluster.Quorum{Voters: 4, Healthy: 4, Needed: 3, FailureTolerance: 1})
		c.stop(3)
		c.quorum(cluster.Quorum{Voters: 4, Healthy: 3, Needed: 3})
		c.forward(0)
		c.start(3)
		fifth := c.join(0)
		c.role(fifth, cluster.RoleVoter)
		c.quorum(cluster.Quorum{Voters: 5, Healthy: 5, Needed: 3, FailureTolerance: 2})
		c.wantEqual()
	})
}

// wantNoQuorum checks that a voter cannot write on its own, but has an acknowledged key.
func (c *testCluster) wantNoQuorum(i int, key string) {
	t := c.t
	t.Helper()
	n := c.nodes[i]
	until(t, "the other node knows that it is alone", func() bool { return n.Ready() != nil })
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	_, err := n.Forward(ctx, []byte(newKeyID()), nil)
	cancel()
	if !errors.Is(err, awstypes.ErrUnavailable) && !errors.Is(err, awstypes.ErrOutcomeUnknown) {
		t.Errorf("a write through one of two voters: %v", err)
	}
	if _, ok := n.Machine().View().Key(region, key); !ok {
		t.Errorf("node %d alone lacks what was acknowledged", i)
	}
}
