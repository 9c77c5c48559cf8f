package cluster_test

import (
	"errors"
	"testing"
)

// healthy returns which nodes the leader calls healthy, asked through a node.
func (c *testCluster) healthy(through int) map[string]bool {
	c.t.Helper()
	out := map[string]bool{}
	members, err := c.nodes[through].Members(c.t.Context())
	if err != nil {
		return nil
	}
	for _, m := range members {
		out[m.ID] = m.Healthy
	}
	return out
}

func TestUnhealthyLeaderTransfersLeadership(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		unhealthy, others := c.split()
		errUnhealthy := errors.New("no disk space")
		c.nodes[unhealthy].SetUnhealthy(errUnhealthy)
		if err := c.nodes[unhealthy].Ready(); !errors.Is(err, errUnhealthy) {
			t.Errorf("Ready = %v, want %v", err, errUnhealthy)
		}
		leads := func(i int) bool { return c.nodes[i].Status().Leads }
		until(t, "another node leads", func() bool { return leads(others[0]) || leads(others[1]) })
		c.forward(unhealthy) // it forwards, and the cluster writes
		through := others[0]
		until(t, "the others show who is unhealthy", func() bool {
			h := c.healthy(through)
			return len(h) == 3 && !h[c.nodes[unhealthy].ID()] && h[c.nodes[others[0]].ID()] && h[c.nodes[others[1]].ID()]
		})
		if leads(unhealthy) {
			t.Error("the unhealthy node leads")
		}
		c.nodes[unhealthy].SetUnhealthy(nil)
		until(t, "all are healthy", func() bool {
			h := c.healthy(through)
			return len(h) == 3 && h[c.nodes[unhealthy].ID()]
		})
		c.ready()
		if code, err := c.nodes[unhealthy].FatalError(); code != 0 {
			t.Error(err)
		}
	})
}
