package server_test

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

// The alert KmsdBackupRecipientAdded fires for any change, so a node must never show a value that it is about to replace.
func TestRecipientMetricChangesOnlyWithANewRecipient(t *testing.T) {
	t.Parallel()
	registries := map[string]*prometheus.Registry{}
	adjust := func(cfg *server.Config) {
		registries[cfg.DataDir] = prometheus.NewRegistry()
		cfg.Registry = registries[cfg.DataDir]
		cfg.Host.AdjustRaft = func(c *raft.Config) { // nodes start from a snapshot, and catch up with another
			c.SnapshotInterval, c.SnapshotThreshold, c.TrailingLogs = time.Second, 1, 0
		}
	}
	testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, func(t *testing.T, c *testcluster.Cluster) {
		// watch scrapes a node until it has the metric, and checks the first value.
		watch := func(when string, i int, want uint64) {
			t.Helper()
			c.Until("the node has the metric", func() bool {
				got := gauge(t, registries[c.Nodes[i].Server.Config().DataDir], recipientMetric)
				if len(got) > 0 && got[0] != float64(want) {
					t.Fatalf("%s: node %d shows %v, want %d", when, i, got[0], want)
				}
				return len(got) > 0
			})
		}
		watch("in a new cluster", 0, 0)

		time.Sleep(5 * time.Second)
		c.Stop(2)
		recipients := []string{server.NewRecipient(t), server.NewRecipient(t)}
		c.Apply(fsm.SetRecipients{Recipients: recipients})
		leader := c.Leader()
		added := c.View(leader).Meta().RecipientAdded
		if added == 0 {
			t.Fatal("the state has not noted the recipients")
		}
		watch("after the change", leader, added)
		time.Sleep(5 * time.Second)
		c.Start(2)
		watch("after missing the change", 2, added)

		c.Apply(fsm.SetRecipients{Recipients: recipients[:1]})
		restore := fsm.RestoreState{Restore: [16]byte{1}}
		for records := range c.View(c.Leader()).Snapshot().Parts() {
			c.Apply(fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
			restore.Parts++
		}
		c.Apply(restore)
		watch("after a removal and a rollback", c.Leader(), added)

		for i := range c.Nodes {
			c.StopAbruptly(i)
		}
		c.Start(0)
		time.Sleep(time.Minute)
		if got := gauge(t, registries[c.Nodes[0].Server.Config().DataDir], recipientMetric); len(got) > 0 {
			t.Errorf("a node that cannot know whether it is current shows %v", got)
		}
		c.Start(1)
		c.Start(2)
		for i := range c.Nodes {
			watch("after a restart of all nodes", i, added)
		}

		c.Stop(1)
		c.Stop(2)
		time.Sleep(time.Minute)
		watch("after the loss of the quorum", 0, added)
	})
}

const recipientMetric = "kmsd_cluster_backup_recipient_added_index"

// gauge returns a metric's value, or nothing if it is absent.
func gauge(t *testing.T, registry *prometheus.Registry, name string) []float64 {
	families, err := registry.Gather()
	check(t, err)
	for _, family := range families {
		if family.GetName() == name {
			return []float64{family.GetMetric()[0].GetGauge().GetValue()}
		}
	}
	return nil
}
