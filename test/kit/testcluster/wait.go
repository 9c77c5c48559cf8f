package testcluster

import (
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Until polls ok until it returns true, and fails the test on a timeout.
func (c *Cluster) Until(what string, ok func() bool) {
	c.t.Helper()
	if !testkit.Eventually(ok) {
		c.t.Fatalf("timed out waiting for: %s", what)
	}
}

// Ready waits until every running node is serving.
func (c *Cluster) Ready() {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Node != nil {
			c.Until("a node serves", func() bool { return n.Ready() == nil })
		}
	}
}

// Leader waits until a leader is serving and returns its index.
func (c *Cluster) Leader() int {
	c.t.Helper()
	found := -1
	c.Until("a leader", func() bool {
		for i, n := range c.Nodes {
			if n.Node != nil && n.Status().Leads && n.Ready() == nil {
				found = i
			}
		}
		return found >= 0
	})
	return found
}

// View waits for a node to serve and returns its state.
func (c *Cluster) View(i int) *fsm.View {
	c.t.Helper()
	var view *fsm.View
	c.Until("a view", func() bool {
		v, err := c.Nodes[i].Node.View(c.t.Context())
		view = v
		return err == nil
	})
	return view
}

// CheckDigests waits until the running nodes have applied the same log entries, and fails the test
// if their states differ.
func (c *Cluster) CheckDigests() {
	c.t.Helper()
	digests := map[[32]byte]bool{}
	c.Until("equal indexes", func() bool {
		clear(digests)
		indexes := map[uint64]bool{}
		for _, i := range c.Running() {
			index, digest := c.Nodes[i].Digest()
			indexes[index], digests[digest] = true, true
		}
		return len(indexes) == 1
	})
	if len(digests) != 1 {
		c.t.Error("the nodes hold different states at the same index")
	}
}
