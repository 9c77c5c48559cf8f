package kmipserver

import "github.com/prometheus/client_golang/prometheus"

// The values of the label result.
const (
	handshakeOK          = "ok"
	handshakeUnknown     = "unknown_client"
	handshakeUnavailable = "unavailable"
	handshakeTimedOut    = "timeout"
	handshakeFailed      = "tls"
)

// The values of the label reason.
const (
	closedDisplaced = "displaced"
	closedMalformed = "malformed"
	closedTooLarge  = "too_large"
	closedTimeout   = "timeout"
)

type metrics struct {
	handshakes, closings *prometheus.CounterVec
	duration             prometheus.Histogram
}

func newMetrics(r prometheus.Registerer, connections func() int) *metrics {
	m := &metrics{
		handshakes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_kmip_handshakes_total", Help: "TLS handshakes on the KMIP listener, by result: ok, unknown_client, unavailable, timeout or tls.",
		}, []string{"result"}),
		closings: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_kmip_dropped_connections_total", Help: "KMIP connections closed because of a limit, by reason: displaced, malformed, too_large or timeout.",
		}, []string{"reason"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kmsd_kmip_message_duration_seconds", Help: "Time to serve a KMIP request message, with all its batch items.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 10),
		}),
	}
	for _, result := range []string{handshakeOK, handshakeUnknown, handshakeUnavailable, handshakeTimedOut, handshakeFailed} {
		m.handshakes.WithLabelValues(result)
	}
	for _, reason := range []string{closedDisplaced, closedMalformed, closedTooLarge, closedTimeout} {
		m.closings.WithLabelValues(reason)
	}
	r.MustRegister(m.handshakes, m.closings, m.duration, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kmsd_kmip_connections", Help: "Open connections of authenticated KMIP clients.",
	}, func() float64 { return float64(connections()) }))
	return m
}

func (m *metrics) handshake(result string) { m.handshakes.WithLabelValues(result).Inc() }
func (m *metrics) closed(reason string)    { m.closings.WithLabelValues(reason).Inc() }
