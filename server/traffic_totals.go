package server

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

// requestTotals counts the requests of all operations since the node's start.
type requestTotals struct {
	requests, errors uint64
	// within has the number of requests that took at most so many seconds.
	within map[float64]uint64
}

func gatherTotals(metrics prometheus.Gatherer) requestTotals {
	totals := requestTotals{within: map[float64]uint64{}}
	families, _ := metrics.Gather() // after an error, it returns the other metrics
	for _, family := range families {
		for _, m := range family.GetMetric() {
			switch family.GetName() {
			case "kmsd_http_request_duration_seconds":
				totals.requests += m.GetHistogram().GetSampleCount()
				for _, bucket := range m.GetHistogram().GetBucket() {
					totals.within[bucket.GetUpperBound()] += bucket.GetCumulativeCount()
				}
			case "kmsd_http_requests_total":
				for _, label := range m.GetLabel() {
					if label.GetName() == "code" && isServerFault(label.GetValue()) {
						totals.errors += uint64(m.GetCounter().GetValue())
					}
				}
			}
		}
	}
	return totals
}

func isServerFault(code string) bool {
	if code == "OK" {
		return false
	}
	for _, s := range apis.Served.Services() {
		if info, ok := s.Errors[code]; ok {
			return info.Fault == awstypes.FaultServer
		}
	}
	return awstypes.Info(code).Fault == awstypes.FaultServer
}

// since describes the requests after earlier totals.
func (t *requestTotals) since(before *requestTotals, start time.Time) admin.TrafficMinute {
	added := requestTotals{requests: t.requests - before.requests, within: map[float64]uint64{}}
	for bound, count := range t.within {
		added.within[bound] = count - before.within[bound]
	}
	return admin.TrafficMinute{
		Start: start, Requests: added.requests, Errors: t.errors - before.errors,
		P50: milliseconds(added.quantile(0.5)), P99: milliseconds(added.quantile(0.99)),
	}
}

// quantile estimates a latency in seconds by linear interpolation within its bucket, like
// Prometheus's histogram_quantile. It is at most the highest bound, and 0 without requests.
func (t *requestTotals) quantile(q float64) float64 {
	if t.requests == 0 {
		return 0
	}
	rank := q * float64(t.requests)
	var lower, below float64
	for _, upper := range slices.Sorted(maps.Keys(t.within)) {
		count := float64(t.within[upper])
		if count >= rank {
			return lower + (upper-lower)*(rank-below)/(count-below)
		}
		lower, below = upper, count
	}
	return lower
}

// milliseconds converts seconds, with a resolution of a microsecond.
func milliseconds(seconds float64) float64 { return math.Round(seconds*1e6) / 1e3 }
