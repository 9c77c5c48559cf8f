package server

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/fsm"
)

// quotaWarning is the share of the byte or key quota, in percent, from which kmsd status warns.
const quotaWarning = 80

// registerByteQuotaMetrics registers the use of the byte quotas. There is no series for each account,
// because their number has no limit.
func (n *Server) registerByteQuotaMetrics(registry prometheus.Registerer) {
	const (
		used  = "Bytes of secrets, parameters, and keys' descriptions and aliases that count toward a quota: those of all accounts (cluster), or of the account with the most (account)."
		limit = "The settings quota.cluster-bytes (cluster) and quota.account-bytes (account)."
	)
	gauge := func(name, help, scope string, value func(*fsm.View) float64) {
		opts := prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"scope": scope}}
		registry.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return value(n.cluster.State().View()) }))
	}
	gauge("kmsd_cluster_stored_bytes", used, "cluster", func(v *fsm.View) float64 { return float64(v.StoredBytes()) })
	gauge("kmsd_cluster_stored_bytes", used, "account", func(v *fsm.View) float64 {
		_, bytes := v.LargestAccount()
		return float64(bytes)
	})
	gauge("kmsd_cluster_stored_bytes_limit", limit, "cluster", func(v *fsm.View) float64 { return float64(v.Config().BytesPerCluster) })
	gauge("kmsd_cluster_stored_bytes_limit", limit, "account", func(v *fsm.View) float64 { return float64(v.Config().BytesPerAccount) })
}

// byteQuotaWarnings returns a warning if the cluster's byte quota is nearly used up. It does not warn
// about an account's quota, because a tenant must not be able to raise the operator's alerts alone.
func byteQuotaWarnings(view *fsm.View) []string {
	percent := view.StoredBytes() * 100 / int64(view.Config().BytesPerCluster)
	if percent < quotaWarning {
		return nil
	}
	account, bytes := view.LargestAccount()
	return []string{fmt.Sprintf("secrets, parameters, and keys' descriptions and aliases take %d%% of quota.cluster-bytes, and %d%% of them belong to the account %s: "+
		"have old values deleted, or raise the quota with kmsd config set", percent, bytes*100/view.StoredBytes(), account)}
}
