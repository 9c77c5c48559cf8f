package server_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/testcluster"
)

// The alert KmsdCustodyDiffers compares the nodes' labels.
func TestCustodyMetricHasEachNodesSetting(t *testing.T) {
	t.Parallel()
	want := map[*prometheus.Registry]string{}
	adjust := func(cfg *server.Config) {
		registry := prometheus.NewRegistry()
		cfg.Registry = registry
		cfg.SocketCustody = len(want) > 0
		want[registry] = map[bool]string{false: "network", true: "socket"}[cfg.SocketCustody]
	}
	testcluster.Run(t, testcluster.Options{AdjustNode: adjust}, func(t *testing.T, _ *testcluster.Cluster) {
		for registry, setting := range want {
			families, err := registry.Gather()
			check(t, err)
			var got string
			for _, family := range families {
				if family.GetName() == "kmsd_api_custody_info" {
					got = family.GetMetric()[0].GetLabel()[0].GetValue()
				}
			}
			if got != setting {
				t.Errorf("a node with %s shows %q", setting, got)
			}
		}
	})
}
