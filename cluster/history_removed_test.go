package cluster_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
)

// A pod keeps the directory of a removed node beside that of its successor.
func TestRemovedDirectoriesAreJudged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newFork(t, false)
		volume := t.TempDir()
		foreign, contained := filepath.Join(volume, "removed-1"), filepath.Join(volume, "removed-2")
		copyDir(t, c.dirs[intactNode], foreign)
		copyDir(t, c.dirs[1], contained)
		unknown := filepath.Join(volume, "removed-3")
		copyDir(t, c.dirs[intactNode], unknown)
		removeAll(t, filepath.Join(unknown, "position.json"))
		c.adapt = all(c.adapt, func(_ int, cfg *cluster.Config) { cfg.RemovedDirs = filepath.Join(volume, "removed-*") })
		c.startRestored(20)
		want := []cluster.KeptCopy{{Path: foreign}, {Path: contained, Contained: true}, {Path: unknown}}
		if got := c.nodes[0].Status().KeptCopies; !slices.Equal(got, want) {
			t.Errorf("kept copies: got %v, want %v", got, want)
		}
	})
}

func TestDirectoryOfAForkedMemberIsKeptWhateverItsPosition(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newFork(t, false)
		c.startRestored(20)
		c.start(intactNode)
		c.wantIsolated()
		id := c.nodes[intactNode].ID()
		c.remove(0, intactNode)
		c.wantStopped(intactNode, cluster.ErrRemoved, false)

		removed := c.dirs[intactNode]
		if err := cluster.StorePosition(removed, id, c.nodes[0].Machine().Snapshot().Position()); err != nil {
			t.Fatal(err)
		}
		c.wantJudged(cluster.KeptCopy{Path: removed})
	})
}

// wantJudged restarts node 0 as the successor of a removed node.
func (c *testCluster) wantJudged(want cluster.KeptCopy) {
	c.t.Helper()
	c.adapt = all(c.adapt, func(_ int, cfg *cluster.Config) { cfg.RemovedDirs = want.Path })
	c.stop(0)
	c.start(0)
	c.ready()
	if got := c.nodes[0].Status().KeptCopies; !slices.Equal(got, []cluster.KeptCopy{want}) {
		c.t.Errorf("kept copies: got %v, want %v", got, want)
	}
}

// removeAfterCrash removes the stopped node 2, and starts it as a pod that has stored only an earlier position.
func (c *testCluster) removeAfterCrash(stored fsm.Position) {
	c.t.Helper()
	if err := cluster.StorePosition(c.dirs[2], c.founded.NodeIDs[2], stored); err != nil {
		c.t.Fatal(err)
	}
	c.remove(0, 2)
	c.adapt = all(c.adapt, func(_ int, cfg *cluster.Config) { cfg.RemovedDirs = filepath.Join(c.t.TempDir(), "*") })
	c.start(2)
	c.wantStopped(2, cluster.ErrRemoved, false)
}

func TestMemberThatIsRemovedBeforeItLearnsOfAForkKeepsItsLastWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newFork(t, false)
		c.startRestored(20)
		c.removeAfterCrash(c.common)
		c.wantJudged(cluster.KeptCopy{Path: c.dirs[intactNode]})
	})
}

func TestCrashedMemberWithoutAForkIsContained(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, all(shortIntervals, stableLeader, fixedAddresses))
		c.ready()
		c.forward(0)
		stored := c.nodes[0].Machine().Snapshot().Position()
		c.forward(0)
		c.wantEqual()
		c.killAll()
		c.start(0)
		c.start(1)
		c.ready()
		c.removeAfterCrash(stored)
		c.wantJudged(cluster.KeptCopy{Path: c.dirs[2], Contained: true})
	})
}
