package service

import "github.com/prometheus/client_golang/prometheus"

// metrics are the metrics of the pipeline.
type metrics struct {
	throttled  *prometheus.CounterVec
	suppressed prometheus.Counter
}

// newMetrics creates the metrics and registers them with reg, unless it is nil.
func newMetrics(reg prometheus.Registerer, p *pools, t *throttle) *metrics {
	m := &metrics{throttled: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "kmsd_throttled_total",
		Help: "Calls that were refused because their account exceeded a request quota, by quota.",
	}, []string{"quota"})}
	m.suppressed = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "kmsd_audit_suppressed_refusals_total",
		Help: "Refused calls with an OIDC token, a SAML assertion or a revoked credential that exceeded the rate limit for audit records and were only counted.",
	})
	if reg == nil {
		return m
	}
	reg.MustRegister(m.throttled, m.suppressed, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kmsd_throttle_buckets",
		Help: "Request quotas that are being counted, per account and Region.",
	}, t.size))
	byName := map[string]*pool{
		"read": p.read, "rsa": p.rsa, "spare": &p.spare.pool, "heavy": p.heavy, "search": p.search,
		"identity": p.identity, "write": p.write, "operator": p.operator,
	}
	for name, pool := range byName {
		registerPool(reg, name, pool)
	}
	return m
}

// registerPool adds the metrics of one pool. They are read at every scrape.
func registerPool(reg prometheus.Registerer, name string, p *pool) {
	labels := prometheus.Labels{"pool": name}
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_admission_running", ConstLabels: labels,
			Help: "Calls running in the pool.",
		}, func() float64 { return float64(p.running.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_admission_waiting", ConstLabels: labels,
			Help: "Calls waiting in the pool's queue.",
		}, func() float64 { return float64(p.waiting.Load()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "kmsd_admission_refused_total", ConstLabels: labels,
			Help: "Calls that were refused because the pool's queue was full, or because they had waited too long.",
		}, func() float64 { return float64(p.refused.Load()) }),
	)
}
