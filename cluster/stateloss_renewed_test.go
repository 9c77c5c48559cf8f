package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// lostPosition is in no cluster's history.
var lostPosition = fsm.Position{Mark: 2, Index: 1 << 20}

// awaitForked waits until a running node reports a fork with exactly these nodes.
func (c *testCluster) awaitForked(i int, ids ...string) {
	c.t.Helper()
	until(c.t, "the report of a fork to change", func() bool {
		c.wantRunning(i)
		return slices.Equal(c.nodes[i].Status().Forked, ids)
	})
}

// wantIgnored presents receipts to a node, which must neither stop nor report a fork.
func (c *testCluster) wantIgnored(i int, what string, receipts ...*trust.Notice) {
	c.t.Helper()
	for _, notice := range receipts {
		c.nodes[i].JudgeReceipt(notice)
	}
	c.wantRunning(i)
	if forked := c.nodes[i].Status().Forked; len(forked) > 0 {
		c.t.Errorf("%s: the node reports a fork with %q", what, forked)
	}
}

// issueKey returns credentials for a new key of node i, and their lineage if a predecessor endorses them.
func (c *testCluster) issueKey(i int, predecessor *trust.Credentials) (*trust.Credentials, trust.Lineage) {
	c.t.Helper()
	check := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	ca, err := c.nodes[i].CurrentCA()
	check(err)
	key, err := trust.NewKey()
	check(err)
	cert, err := ca.Issue(c.nodes[i].ID(), &key.PublicKey, time.Now())
	check(err)
	creds, err := trust.NewCredentials(cert, key, trust.EncodeBundle([][]byte{ca.Certificate()}))
	check(err)
	if predecessor == nil {
		return creds, nil
	}
	lineage, err := predecessor.Endorse(nil, cert)
	check(err)
	return creds, lineage
}

// Both histories have replaced the keys in the images several times.
func TestRestoredPairReportsTheThirdAfterRenewing(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, fixedAddresses)
		c.ready()
		third := c.nodes[2].ID()
		c.stopAll()
		images := []string{memnet.TempDir(t), memnet.TempDir(t)}
		for i, image := range images {
			copyDir(t, c.dirs[i], image)
		}
		c.startAll()
		c.ready()
		c.renewKeys(0, 1, 2, 0, 1)
		c.awaitReceipt(2, 0)
		c.stopAll()
		for i, image := range images {
			c.revert(t, i, image)
			c.start(i)
		}
		c.ready()
		c.renewKeys(0, 1, 0, 1, 0, 1)
		c.start(2)
		c.awaitForked(0, third)
		c.awaitForked(1, third)

		c.stop(0)
		c.stop(1)
		c.start(0)
		c.start(1)
		c.awaitForked(0, third)
		c.awaitForked(1, third)
		c.forward(0)
		c.wantRunning(0, 1, 2)
	})
}

// The node would stop if it had not renewed its key. Its image is from before the others joined.
func TestRestoredSoleVoterReportsLaterMembersAfterRenewing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, all(shortIntervals, fixedAddresses))
		c.ready()
		image := c.image(t, 0)
		c.addTwoVoters()
		later := c.nodes[1].ID()
		c.awaitReceipt(1, 0)
		c.stopAll()
		c.revert(t, 0, image)
		c.start(0)
		c.ready()
		c.renewKeys(0)
		c.start(1)
		c.awaitForked(0, later)
		c.forward(0)
		c.stop(1)
		c.awaitForked(0)
	})
}

func TestReplacedKeyStopsNoNode(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"it leads alone": 1, "it is shut out": 3} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, size, fixedAddresses)
				c.ready()
				if size == 1 {
					c.role(c.join(0), cluster.RoleNonvoter)
				}
				n, holder := c.nodes[0], c.nodes[1].ID()
				stolen := n.Credentials()
				c.renewKeys(0)
				for i := 1; i < len(c.nodes); i++ {
					c.stop(i)
				}
				time.Sleep(10 * time.Second)

				unrelated, _ := c.issueKey(0, nil)
				c.wantIgnored(0, "another key from the CA", cluster.SignReceipt(unrelated, nil, holder, lostPosition))
				c.wantIgnored(0, "a malformed holder", cluster.SignReceipt(stolen, nil, "n2. Wipe n1", lostPosition))
				c.wantIgnored(0, "the node as its own holder", cluster.SignReceipt(stolen, nil, n.ID(), lostPosition))

				endorsed, lineage := c.issueKey(0, stolen)
				n.JudgeReceipt(cluster.SignReceipt(stolen, nil, holder, lostPosition))
				n.JudgeReceipt(cluster.SignReceipt(endorsed, lineage, holder, lostPosition))
				c.awaitForked(0, holder)
				if size == 1 {
					c.forward(0)
				}

				successor, lineage := c.issueKey(0, n.Credentials())
				n.JudgeReceipt(cluster.SignReceipt(successor, lineage, holder, lostPosition))
				c.wantOutdated(t, 0, "has proved that")
			})
		})
	}
}

func TestForgedReceiptsNameFewStrangers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, fixedAddresses)
		c.ready()
		n := c.nodes[0]
		stolen := n.Credentials()
		c.renewKeys(0)
		for i := range 100 {
			n.JudgeReceipt(cluster.SignReceipt(stolen, nil, fmt.Sprintf("00000000-0000-4000-8000-%012d", i), lostPosition))
		}
		if got := len(n.Status().Forked); got != 8 {
			t.Errorf("%d holders are reported, want 8", got)
		}
		c.awaitForked(0)
	})
}

func TestReceiptsOfEarlierKeysRaiseNoFalseAlarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, all(shortIntervals, fixedAddresses))
		c.ready()
		c.join(0)
		backup := c.nodes[0].Machine().Snapshot()
		var receipts []*trust.Notice
		for range 2 {
			c.forward(0)
			c.renewKeys(0)
			receipts = append(receipts, c.awaitReceipt(1, 0))
		}
		c.renewKeys(0)
		c.wantIgnored(0, "after renewals", receipts...)

		c.stopAll()
		c.start(0)
		c.wantIgnored(0, "during a start", receipts...)
		c.ready()
		c.wantIgnored(0, "after a restart", receipts...)

		restore := &fsm.RestoreState{Restore: [16]byte{1}}
		for part := range backup.Parts() {
			c.apply(1, &fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: part})
			restore.Parts++
		}
		c.apply(1, restore)
		c.wantIgnored(0, "after a rollback", receipts...)

		receipts = append(receipts, cluster.SignReceipt(c.nodes[0].Credentials(), nil, newKeyID(), lostPosition))
		c.stop(0)
		if _, err := cluster.Recover(t.Context(), c.recoverConfig(0)); err != nil {
			t.Fatal(err)
		}
		c.start(0)
		c.ready()
		c.wantIgnored(0, "after a recovery", receipts...)
	})
}
