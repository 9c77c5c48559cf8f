package server

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/wire/admin"
)

// traffic keeps the node's request rate and latency of the last hour. It samples the API server's
// metrics once a minute, so it adds nothing to a request.
type traffic struct {
	// metrics has only the API server's metrics, because gathering all of the node's is expensive.
	metrics *prometheus.Registry
	minutes atomic.Pointer[[]admin.TrafficMinute]
}

// observe returns a Registerer for the API server that also registers with next.
func (t *traffic) observe(next prometheus.Registerer) prometheus.Registerer {
	t.metrics = prometheus.NewRegistry()
	return teeRegisterer{next, t.metrics}
}

// A teeRegisterer also adds what is given to Register to a second registry.
type teeRegisterer struct {
	prometheus.Registerer
	second prometheus.Registerer
}

func (t teeRegisterer) Register(c prometheus.Collector) error {
	return errors.Join(t.Registerer.Register(c), t.second.Register(c))
}

// run samples at the end of each minute until ctx is canceled.
func (t *traffic) run(ctx context.Context, now func() time.Time) {
	var before requestTotals
	end := now().Truncate(time.Minute)
	for {
		sleep.For(ctx, end.Add(time.Minute).Sub(now()))
		if ctx.Err() != nil {
			return
		}
		end = now().Round(time.Minute)
		totals := gatherTotals(t.metrics)
		t.add(totals.since(&before, end.Add(-time.Minute).UTC()))
		before = totals
	}
}

// add adds a minute. It drops those that are too old or, after the clock was set back, too new.
func (t *traffic) add(minute admin.TrafficMinute) {
	minutes := append(t.between(minute.Start.Add(-59*time.Minute), minute.Start), minute)
	t.minutes.Store(&minutes)
}

func (t *traffic) lastHour(now time.Time) []admin.TrafficMinute {
	return t.between(now.Truncate(time.Minute).Add(-time.Hour), now)
}

// between returns a copy of the minutes that start in [from, to).
func (t *traffic) between(from, to time.Time) []admin.TrafficMinute {
	minutes := []admin.TrafficMinute{}
	if kept := t.minutes.Load(); kept != nil {
		minutes = append(minutes, *kept...)
	}
	return slices.DeleteFunc(minutes, func(m admin.TrafficMinute) bool { return m.Start.Before(from) || !m.Start.Before(to) })
}
