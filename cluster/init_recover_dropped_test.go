package cluster_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// failAtEntry stops a single node with an entry of the given type, and returns its index.
func (c *testCluster) failAtEntry(kind fsm.Type) uint64 {
	c.t.Helper()
	n := c.nodes[0]
	entry, err := n.Keyring().SealEntry(kmscrypto.EntryHeader{ClusterVersion: 1, Type: uint16(kind), Version: 1}, []byte{0x80})
	if err != nil {
		c.t.Fatal(err)
	}
	if err := n.ProposeRaw(c.t.Context(), entry); err == nil {
		c.t.Fatal("the entry was accepted")
	}
	index := n.Raft().LastIndex()
	c.stop(0)
	return index
}

func TestRecoverStopsBeforeAFailingEntry(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.ready()
		id := c.forward(0)
		index := c.failAtEntry(fsm.TypeCreateAlias)
		if _, err := c.recoverBefore(0, 0); err == nil || !strings.Contains(err.Error(), "--stop-before") {
			t.Fatalf("without the request: %v", err)
		}
		for _, wrong := range []uint64{index - 1, index + 1} {
			if _, err := c.recoverBefore(0, wrong); !errors.Is(err, cluster.ErrStopBefore) || c.hasFile(0, "before-recovery") {
				t.Fatalf("before entry %d: %v", wrong, err)
			}
		}
		s, err := c.recoverBefore(0, index)
		if err != nil {
			t.Fatal(err)
		}
		if d := s.Dropped; s.Index != index-1 || d.First != index || d.Last != index || d.Commands["CreateAlias"] != 1 {
			t.Errorf("recovered up to %d, and dropped %+v", s.Index, d)
		}
		if !c.hasFile(0, "before-recovery/raft/raft.db") {
			t.Error("the original files are not kept")
		}
		if _, err := c.readKept(0, "before-recovery"); err == nil || !strings.Contains(err.Error(), "Keep these files") {
			t.Errorf("reading the original files: %v", err)
		}
		c.start(0)
		c.ready()
		c.wantKeys([]string{id, c.forward(0)})
		c.wantUncontainedCopy(0, filepath.Join(c.dirs[0], "before-recovery"))
	})
}

func TestRecoverDropsNoEntryThatIsValid(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.ready()
		c.forward(0)
		index := c.nodes[0].Applied()
		c.stop(0)
		if _, err := c.recoverBefore(0, index); !errors.Is(err, cluster.ErrStopBefore) {
			t.Errorf("an intact log: %v", err)
		}
		c.start(0)
		c.ready()
		const newerRelease = 60000
		if _, err := c.recoverBefore(0, c.failAtEntry(newerRelease)); !errors.Is(err, cluster.ErrStopBefore) {
			t.Errorf("a command of a newer release: %v", err)
		}
	})
}
