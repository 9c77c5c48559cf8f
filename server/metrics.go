package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/kmsd/kmsd/internal/version"
)

// registerProcessMetrics registers the metrics of the Go runtime, the process and its log.
func (n *Server) registerProcessMetrics(registry prometheus.Registerer) {
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if dropped := n.cfg.DroppedLogLines; dropped != nil {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "kmsd_log_dropped_lines_total", Help: "Process log lines that were dropped because they could not be written.",
		}, func() float64 { return float64(dropped()) }))
	}
}

// registerNodeMetrics registers the metrics that describe the node as a whole.
func (n *Server) registerNodeMetrics(registry prometheus.Registerer) {
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "kmsd_build_info", Help: "Always 1. The labels give the release, the source revision, the Go version, the FIPS mode and module, and the node's ID and name.",
	}, []string{"version", "revision", "go", "fips_mode", "fips_module", "node", "name"})
	n.registerByteQuotaMetrics(registry)
	n.registerKeyQuotaMetrics(registry)
	n.registerClockMetrics(registry)
	n.registerHistoryMetric(registry)
	n.registerKMIPExpiryMetric(registry)
	v := version.Current()
	build.WithLabelValues(v.Version, v.Revision, v.Go, v.FIPSMode, v.FIPSModule, n.cluster.ID(), n.cfg.Name).Set(1)
	custody := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "kmsd_api_custody_info", Help: "Always 1. The label gives the node's setting api.custody.",
	}, []string{"custody"})
	custody.WithLabelValues(n.cfg.custody()).Set(1)
	registry.MustRegister(build, custody, warningMetrics{adminNode{n}}, &recipientMetric{n: n},
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_last_backup_timestamp_seconds", Help: "Unix time of the cluster's latest backup by any node, or 0 if there has been none.",
		}, n.lastBackup),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_failing_secret_rotations", Help: "Number of secrets whose latest rotation attempt or test failed.",
		}, func() float64 { return float64(n.cluster.State().View().FailingSecretRotations()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_unbacked_keys", Help: "Number of keys that are not in any backup.",
		}, func() float64 {
			lacking, _ := n.unbacked()
			return float64(lacking.Keys)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_unbacked_key_materials", Help: "Number of key materials that are not in any backup, from new keys, rotations and imports.",
		}, func() float64 {
			lacking, _ := n.unbacked()
			return float64(lacking.KeyMaterials)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_unbacked_values", Help: "Number of versions of secrets and parameters, and of KMIP objects and clients, that are not in any backup.",
		}, func() float64 {
			lacking, _ := n.unbacked()
			return float64(lacking.Values)
		}))
}
