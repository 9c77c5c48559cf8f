package cluster_test

import (
	"fmt"
	"testing"
)

// TestReports asks a follower and the leader for all members' reports. A member that is down is
// omitted without a long wait.
func TestReports(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		for _, asked := range c.nodes {
			got := asked.Reports(t.Context())
			for i, n := range c.nodes {
				r := got[n.ID()]
				if r.Release != fmt.Sprint("release ", i) || len(r.NotReady) != 1 {
					t.Errorf("node %d says %+v", i, r)
				}
				if n != asked && r.NotReady[0] != `not\nyet\x1b[31m` {
					t.Errorf("node %d says %q, want text for a line", i, r.NotReady)
				}
			}
		}
		_, others := c.split()
		gone := c.nodes[others[0]].ID()
		c.stop(others[0])
		got := c.nodes[others[1]].Reports(t.Context())
		if _, ok := got[gone]; ok || len(got) != 2 {
			t.Errorf("with one node down: %+v", got)
		}
	})
}

// The connection of the previous request is dead after a member's restart.
func TestReportOfRestartedMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		_, others := c.split()
		asked := c.nodes[others[1]]
		asked.Reports(t.Context())
		c.stop(others[0])
		c.start(others[0])
		c.ready()
		if got := asked.Reports(t.Context()); len(got) != 3 {
			t.Errorf("got the reports of %d members, want 3", len(got))
		}
	})
}
