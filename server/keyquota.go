package server

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/doctor"
)

// registerKeyQuotaMetrics registers the use of the key quota. There is no series for each account,
// because their number has no limit.
func (n *Server) registerKeyQuotaMetrics(registry prometheus.Registerer) {
	registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_keys_per_region", Help: "Number of customer managed keys in the open account and the Region that have the most.",
		}, func() float64 {
			_, keys := n.cluster.State().View().MostKeys()
			return float64(keys)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_keys_per_region_limit", Help: "The setting quota.keys-per-region.",
		}, func() float64 { return float64(n.cluster.State().View().Config().KeysPerRegion) }))
}

// keyQuotaWarnings returns a warning if an account has nearly used up its keys in a Region. Like a
// deadline, it has its own alert and is not part of kmsd_warnings, because a tenant can cause it.
func keyQuotaWarnings(view *fsm.View) []warning {
	owner, keys := view.MostKeys()
	quota := int(view.Config().KeysPerRegion)
	if keys*100 < quota*quotaWarning {
		return nil
	}
	return []warning{doctor.WarnKeyQuota.New(fmt.Sprintf("the account %s has %d keys in %s, and CreateKey fails at %d: "+
		"raise quota.keys-per-region with kmsd config set", owner.Account, keys, owner.Region, quota))}
}

// keyQuotaResults returns that warning for kmsd doctor.
func keyQuotaResults(view *fsm.View) (results []doctor.Result) {
	for _, w := range keyQuotaWarnings(view) {
		results = append(results, doctor.FromStatus(w))
	}
	return results
}
