package server_test

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/wire/admin"
)

// startAndRenew starts nodes whose certificates are due, and waits until they have renewed them.
func (c *testCluster) startAndRenew(nodes ...int) {
	for _, i := range nodes {
		c.Start(i)
	}
	for _, i := range nodes {
		n := c.Nodes[i]
		c.Until("a renewal", func() bool { return n.Status().CertificateEnds.Sub(n.Clock.Wall()) > trust.NodeLife/2 })
	}
	time.Sleep(5 * time.Second) // for the receipts
}

// Two nodes return from images that are older than their last renewal, and renew again before the third starts.
func TestForkIsReportedAfterRestoredNodesRenew(t *testing.T) {
	t.Parallel()
	var configs []*server.Config // in the order of the starts
	adjust := func(cfg *server.Config) {
		cfg.Registry = prometheus.NewRegistry()
		configs = append(configs, cfg)
	}
	testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, func(t *testing.T, cluster *testcluster.Cluster) {
		c := &testCluster{cluster, t}
		stopAll := func() {
			for i := range c.Nodes {
				c.Stop(i)
			}
		}
		stopAll()
		images := []string{memnet.TempDir(t), memnet.TempDir(t)}
		for i, image := range images {
			server.CopyPrivate(t, configs[i].DataDir, image)
		}
		c.Advance(trust.NodeLife * 9 / 10)
		c.startAndRenew(0, 1, 2)
		stopAll()
		for i, image := range images {
			server.CopyPrivate(t, image, configs[i].DataDir)
		}
		c.startAndRenew(1, 0)
		registry := configs[len(configs)-1].Registry.(*prometheus.Registry)
		c.Start(2)

		c.Until("a report", func() bool { return len(c.Nodes[0].Status().Forked) > 0 })
		if got := gauge(t, registry, "kmsd_cluster_foreign_copies"); !slices.Equal(got, []float64{1}) {
			t.Errorf("the metric is %v", got)
		}
		var status admin.GetStatusResponse
		c.admin(0, "GetStatus", "{}", &status)
		namesThird := func(w admin.Fix) bool { return w.Kind == doctor.WarnForkedMember.ID && w.Subject == c.Nodes[2].ID() }
		if !slices.ContainsFunc(doctor.WarningsOf(status.Warnings, status.Fixes), namesThird) {
			t.Errorf("the warnings are %q", status.Warnings)
		}
	})
}
