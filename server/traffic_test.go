package server

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestMinuteOfTraffic(t *testing.T) {
	t.Parallel()
	latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "kmsd_http_request_duration_seconds", Buckets: []float64{0.001, 0.011},
	}, []string{"operation"})
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kmsd_http_requests_total"}, []string{"code"})
	registry := prometheus.NewRegistry()
	registry.MustRegister(latency, requests)
	answer := func(n int, operation, code string, seconds float64) {
		for range n {
			latency.WithLabelValues(operation).Observe(seconds)
			requests.WithLabelValues(code).Inc()
		}
	}
	answer(500, "Decrypt", "KMSInternalException", 5)
	before := gatherTotals(registry)
	answer(80, "Decrypt", "OK", 0.0005)
	answer(17, "Sign", "AccessDeniedException", 0.005)
	answer(3, "Sign", "ServiceUnavailableException", 0.005)
	after := gatherTotals(registry)
	// The 50th request is 50/80 through the first bucket, and the 99th is 19/20 through the second.
	want := admin.TrafficMinute{Requests: 100, Errors: 3, P50: 0.625, P99: 10.5}
	if got := after.since(&before, time.Time{}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := after.since(&after, time.Time{}); got != (admin.TrafficMinute{}) {
		t.Errorf("an idle minute is %+v", got)
	}
}

func TestTrafficKeepsAnHour(t *testing.T) {
	t.Parallel()
	minute := func(n int) time.Time { return time.Unix(60*int64(n), 0) }
	var kept traffic
	for n := range 100 {
		kept.add(admin.TrafficMinute{Start: minute(n)})
	}
	if got := kept.lastHour(minute(100).Add(time.Second)); len(got) != 60 || !got[0].Start.Equal(minute(40)) {
		t.Errorf("got %d minutes from %v", len(got), got[0].Start)
	}
	kept.add(admin.TrafficMinute{Start: minute(50)}) // the clock was set back
	if got := kept.lastHour(minute(51)); len(got) != 11 {
		t.Errorf("got %d minutes", len(got))
	}
}
