package cluster_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/cluster"
)

// TestFailedRenewals checks that the node keeps the key of its certificate no matter which step
// fails.
func TestFailedRenewals(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		if err := c.nodes[0].BreakRenewals(); err != nil {
			t.Fatal(err)
		}
		c.stop(0)
		c.start(0)
		c.ready()
	})
}

// TestLeaveThatCannotBeRecorded checks that a node that cannot record its removal keeps its
// keys, so that the next start can learn that it has left.
func TestLeaveThatCannotBeRecorded(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		if err := os.MkdirAll(filepath.Join(c.dirs[0], "REMOVED", "full"), 0o700); err != nil { // a file cannot replace it
			t.Fatal(err)
		}
		n := c.nodes[0]
		if err := n.Leave(t.Context(), true, retired); err != nil {
			t.Fatal(err)
		}
		<-n.Fatal()
		if code, err := n.FatalError(); code != cluster.ExitRestart {
			t.Errorf("the node exits with %d, %v; want %d", code, err, cluster.ExitRestart)
		}
		c.stop(0)
		if _, err := os.Stat(filepath.Join(c.dirs[0], "seal", "current")); err != nil {
			t.Errorf("the keys are erased: %v", err)
		}
	})
}

// TestRemovedDirectory checks that a node does not acknowledge writes to deleted files.
func TestRemovedDirectory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		raft := filepath.Join(c.dirs[0], "raft")
		if err := os.Rename(raft, raft+".away"); err != nil {
			t.Fatal(err)
		}
		n := c.nodes[0]
		select {
		case <-n.Fatal():
		case <-t.Context().Done():
		}
		if code, err := n.FatalError(); code != cluster.ExitRestart {
			t.Errorf("the node exits with %d, %v; want %d", code, err, cluster.ExitRestart)
		}
	})
}
