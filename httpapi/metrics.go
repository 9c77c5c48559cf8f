package httpapi

import (
	"log/slog"
	"maps"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
)

// These are the label values other than operation names and error codes.
const (
	labelUnknown = "unknown"
	labelOK      = "OK"

	// The outcomes of reading a PROXY header.
	labelProxied = "proxied"
	labelLocal   = "local"
	labelNone    = "none"
	labelRefused = "refused"
)

type metrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	inFlight prometheus.Gauge
	proxied  *prometheus.CounterVec
	codes    map[string]struct{}
	// successes caches the series for successful calls, by operation. The map is copied on write.
	successes atomic.Pointer[map[string]series]
}

// series holds the metrics that count one operation's responses.
type series struct {
	requests prometheus.Counter
	latency  prometheus.Observer
}

func newMetrics(reg prometheus.Registerer, connections *connections, served *apis.Catalog) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_http_requests_total",
			Help: "Answered API requests by operation and error code; code is OK for success.",
		}, []string{"operation", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "kmsd_http_request_duration_seconds",
			Help:    "Latency of API requests from the headers to the response, including the time to read the body.",
			Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30},
		}, []string{"operation"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "kmsd_http_requests_in_flight",
			Help: "API requests in flight.",
		}),
		proxied: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_http_proxy_headers_total",
			Help: "Connections from trusted addresses by their PROXY header: proxied names a client, local is the proxy's own, none has no header, refused has a header that is malformed, late or without a client.",
		}, []string{"result"}),
		codes: make(map[string]struct{}),
	}
	m.successes.Store(&map[string]series{})
	for _, code := range awstypes.Codes() {
		m.codes[code] = struct{}{}
	}
	for _, s := range served.Services() {
		for code := range s.Errors {
			m.codes[code] = struct{}{}
		}
	}
	collectors := append(connections.collectors(), m.requests, m.latency, m.inFlight, m.proxied)
	for _, c := range collectors {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// collectors returns the metrics that compare connection and memory use with their limits.
func (a *connections) collectors() []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	counter := func(name, help string, value *atomic.Uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value.Load()) })
	}
	return []prometheus.Collector{
		gauge("kmsd_http_connections", "Open connections of the API listeners.", func() float64 { return float64(a.count()) }),
		gauge("kmsd_http_connections_limit", "Maximum number of open connections.", func() float64 { return float64(a.limit) }),
		counter("kmsd_http_connections_ended_total", "Idle connections that were closed to admit new ones.", &a.evicted),
		gauge("kmsd_http_memory_bytes", "Memory used by requests in flight beyond the per-connection allowance.",
			func() float64 { return float64(a.memory.held.Load()) }),
		gauge("kmsd_http_memory_limit_bytes", "Limit on the total memory used by requests in flight beyond the per-connection allowance.",
			func() float64 { return float64(a.memory.limit) }),
		counter("kmsd_http_memory_refused_total",
			"Requests that were refused because they exceeded the memory limit, or the share of their client's address.",
			&a.memory.refused),
	}
}

// observe counts one response. Label cardinality is bounded whatever a client sends: operation is a
// served operation or "unknown", and code comes from the error table.
func (m *metrics) observe(operation, code string, took time.Duration) {
	if _, ok := m.codes[code]; !ok && code != labelOK {
		code = labelUnknown
	}
	s, ok := (*m.successes.Load())[operation]
	if !ok || code != labelOK {
		s = series{m.requests.WithLabelValues(operation, code), m.latency.WithLabelValues(operation)}
	}
	if !ok && code == labelOK {
		m.remember(operation, s)
	}
	s.requests.Inc()
	s.latency.Observe(took.Seconds())
}

// remember caches the series of an operation. If two calls race, one entry may be lost and is
// cached again later.
func (m *metrics) remember(operation string, s series) {
	next := maps.Clone(*m.successes.Load())
	next[operation] = s
	m.successes.Store(&next)
}

// MetricsHandler serves GET /metrics from g. It belongs on a listener of its own, because
// metrics show operations and rates to everybody who can reach them.
func MetricsHandler(g prometheus.Gatherer) http.Handler {
	m := http.NewServeMux()
	m.Handle("GET /metrics", promhttp.HandlerFor(g, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes}))
	return m
}

const (
	// maxScrapes bounds the concurrent scrapes of a metrics listener. Further ones get 503.
	maxScrapes = 8
	// maxScrapers bounds the listener's connections.
	maxScrapers = 64
	// scrapeTimeout is how long a scraper may take to read a response.
	scrapeTimeout = 30 * time.Second
)

// NewMetricsServer returns an HTTP server for MetricsHandler, to be used with a listener from
// ListenMetrics.
func NewMetricsServer(g prometheus.Gatherer, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler: MetricsHandler(g), ReadHeaderTimeout: headerTimeout, WriteTimeout: scrapeTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug), // writing to standard error could block
	}
}

// ListenMetrics limits the connections of a metrics listener. At the limit, the oldest connection
// is closed to admit the next one.
func ListenMetrics(l net.Listener) net.Listener {
	return newConnections(maxScrapers, newMemory(math.MaxInt64, 100)).listen(l)
}
