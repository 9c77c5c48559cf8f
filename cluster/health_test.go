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

func TestAilingLeaderHandsOver(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		sick, others := c.split()
		errSick := errors.New("no room")
		c.nodes[sick].Ail(errSick)
		if err := c.nodes[sick].Ready(); !errors.Is(err, errSick) {
			t.Errorf("Ready = %v, want %v", err, errSick)
		}
		leads := func(i int) bool { return c.nodes[i].Status().Leads }
		until(t, "another node leads", func() bool { return leads(others[0]) || leads(others[1]) })
		c.forward(sick) // it forwards, and the cluster writes
		through := others[0]
		until(t, "the others show who is unwell", func() bool {
			h := c.healthy(through)
			return len(h) == 3 && !h[c.nodes[sick].ID()] && h[c.nodes[others[0]].ID()] && h[c.nodes[others[1]].ID()]
		})
		if leads(sick) {
			t.Error("the sick node leads")
		}
		c.nodes[sick].Ail(nil)
		until(t, "all are well", func() bool {
			h := c.healthy(through)
			return len(h) == 3 && h[c.nodes[sick].ID()]
		})
		c.ready()
		if code, err := c.nodes[sick].FatalError(); code != 0 {
			t.Error(err)
		}
	})
}
