package cluster_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/memnet"
)

func (c *testCluster) journalPath(i int) string {
	return filepath.Join(c.dirs[i], "raft", "raft.journal")
}

// refusesRelease8 reports whether node.json has a format other than the only one that release 8 reads.
func (c *testCluster) refusesRelease8(i int) bool {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dirs[i], "node.json"))
	if err != nil {
		c.t.Fatal(err)
	}
	return !bytes.Contains(text, []byte(`"format": 1,`))
}

// crashWithJournal writes a key that is only in a node's journal, and stops the node as if it were killed.
func (c *testCluster) crashWithJournal(t *testing.T, i int) (keyID string) {
	t.Helper()
	until(t, "the journal", c.nodes[i].HasJournal)
	keyID = c.forward(i)
	time.Sleep(time.Second)
	image := filepath.Join(memnet.TempDir(t), "raft")
	copyDir(t, filepath.Join(c.dirs[i], "raft"), image)
	c.stop(i)
	copyDir(t, image, filepath.Join(c.dirs[i], "raft"))
	return keyID
}

func TestJournalChangesTheFormat(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		until(t, "the journal", c.nodes[0].HasJournal)
		if !c.refusesRelease8(0) {
			t.Error("release 8 would run without the journal's entries")
		}
		c.stop(0)
		if _, err := os.Stat(c.journalPath(0)); err == nil || c.refusesRelease8(0) {
			t.Error("a clean stop left the journal or its format")
		}
	})
}

// A failed rename reports a system error without a path, like a failed sync of raft.db, but loses nothing.
func TestUnwritableFormatIsNoStateLoss(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		for i := range c.nodes {
			c.stop(i)
		}
		c.start(0) // it starts its journal only once it has a leader
		remove(t, c.dirs[0], "node.json")
		if err := os.Mkdir(filepath.Join(c.dirs[0], "node.json"), 0o700); err != nil {
			t.Fatal(err)
		}
		c.start(1)
		c.start(2)
		c.ready()
		time.Sleep(time.Second)
		if _, err := c.nodes[0].FatalError(); err != nil || c.nodes[0].HasJournal() {
			t.Fatalf("want a running node without a journal, got the error %v", err)
		}
	})
}

func TestSoleVoterRecoversItsJournal(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, shortIntervals)
		c.ready()
		id := c.crashWithJournal(t, 0)
		c.start(0)
		c.serving()
		c.wantKeys([]string{id})
	})
}

func TestMemberWithoutItsJournalResyncs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, shortIntervals)
		c.ready()
		_, others := c.split()
		damaged := others[0]
		id := c.crashWithJournal(t, damaged)
		remove(t, c.dirs[damaged], "raft/raft.journal")
		c.start(damaged)
		if _, err := os.Stat(filepath.Join(c.dirs[damaged], "raft.forgotten", "raft.db")); err != nil {
			t.Errorf("the log was not set aside: %v", err)
		}
		c.serving()
		until(t, "it is a voter again", func() bool { return c.votes(c.leader(), damaged) })
		c.wantKeys([]string{id})
		c.wantEqual()
	})
}
