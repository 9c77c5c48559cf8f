package cluster_test

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestOlderSnapshotDoesNotRollBack gives a state machine an older snapshot and then the entries
// after it, as Raft may do on a follower.
func TestOlderSnapshotDoesNotRollBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		n := c.nodes[c.leader()]
		c.forward(0)
		taken := n.Raft().Snapshot()
		if err := taken.Error(); err != nil {
			t.Fatal(err)
		}
		meta, old, err := taken.Open()
		if err != nil {
			t.Fatal(err)
		}
		c.forward(0)
		c.forward(0)
		if err := n.Raft().Shutdown().Error(); err != nil { // so that nothing else uses the state machine
			t.Fatal(err)
		}
		index, digest := n.Digest()
		same := func(after string) {
			t.Helper()
			if i, d := n.Digest(); i != index || d != digest {
				t.Errorf("after %s the state is another one, at index %d instead of %d", after, i, index)
			}
		}

		machine := n.FSM()
		if err := machine.Restore(old); err != nil {
			t.Fatal(err)
		}
		same("the snapshot")
		for i := meta.Index + 1; i <= index; i++ {
			var entry raft.Log
			if err := n.Log().GetLog(i, &entry); err != nil {
				t.Fatal(err)
			}
			machine.Apply(&entry)
		}
		same("the entries")
		select {
		case <-n.Fatal():
			t.Error("the node has failed")
		default:
		}
	})
}
