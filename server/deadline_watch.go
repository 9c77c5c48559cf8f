package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// deadlineInterval is how often a node scans its state for the metrics.
	deadlineInterval = time.Minute
	// scanReuseFactor bounds the load that calls of kmsd status cause: a result is reused for this many
	// times the duration of its scan.
	scanReuseFactor = 10
	// refusalReuse is the shortest time between two requests for the other nodes' refused calls.
	refusalReuse = time.Second
	// refusalTimeout is how long a node waits for them, and so how long a member that is down delays a scan.
	refusalTimeout = 500 * time.Millisecond
	// maxNamedDeadlines limits the resources of each kind that kmsd status names.
	maxNamedDeadlines = 5
)

// A deadlineWatch keeps the deadlines of all accounts current.
type deadlineWatch struct {
	cluster  *cluster.Node
	now      func() time.Time
	refusals deadline.Refusals
	found    atomic.Pointer[deadline.Groups]

	scans, fetches pacer
}

func newDeadlineWatch(member *cluster.Node, now func() time.Time, registry prometheus.Registerer) *deadlineWatch {
	w := &deadlineWatch{cluster: member, now: now, scans: newPacer(), fetches: newPacer()}
	w.found.Store(new(deadline.Groups))
	w.refusals.Fetch = w.fetchRefusals
	w.registerGauges(registry)
	w.registerRefusals(registry)
	return w
}

func (w *deadlineWatch) run(ctx context.Context) {
	for ctx.Err() == nil {
		w.refusals.Prune(w.now().UnixMilli())
		w.current(ctx)
		sleep.For(ctx, deadlineInterval)
	}
}

// current scans the state, unless a scan has just ended.
func (w *deadlineWatch) current(ctx context.Context) deadline.Groups {
	w.scans.do(ctx, func() time.Duration {
		began := time.Now()
		now := w.now().UnixMilli()
		finder := deadline.Finder{Now: now, Limit: maxNamedDeadlines, LastRefused: w.refusals.Lookup(ctx, now)}
		finder.Cluster(w.cluster.State())
		found := finder.Found
		w.found.Store(&found)
		return min(time.Since(began)*scanReuseFactor, deadlineInterval)
	})
	return *w.found.Load()
}

// fetchRefusals is deadline.Refusals.Fetch.
func (w *deadlineWatch) fetchRefusals(ctx context.Context, add func(deadline.Refusal)) {
	w.fetches.do(ctx, func() time.Duration {
		ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
		defer cancel()
		for _, report := range w.cluster.Reports(ctx) {
			details, _ := detailsOf(&report)
			for _, refusal := range details.Refusals {
				add(refusal)
			}
		}
		return refusalReuse
	})
}

// registerGauges publishes the last scan. No label names a resource, because anyone can read the metrics.
func (w *deadlineWatch) registerGauges(registry prometheus.Registerer) {
	gauge := func(kind, name, help string, value func(deadline.Group) int64) {
		options := prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: prometheus.Labels{"kind": kind}}
		registry.MustRegister(prometheus.NewGaugeFunc(options, func() float64 { return float64(value((*w.found.Load())[kind])) }))
	}
	for _, kind := range deadline.Kinds {
		gauge(kind, "kmsd_deadlines", "Number of keys, secrets or parameters with a deadline of this kind.",
			func(g deadline.Group) int64 { return int64(g.Count) })
		gauge(kind, "kmsd_deadline_due_timestamp_seconds", "Unix time of the earliest deadline of this kind, or 0 if none has a date.",
			func(g deadline.Group) int64 { return max(g.FirstDue.Unix(), 0) })
	}
	for _, kind := range []string{admin.DeadlineKeyDeletion, admin.DeadlineSecretDeletion} {
		gauge(kind, "kmsd_deadline_scheduled_timestamp_seconds", "Unix time at which the newest pending deletion of a used key or secret was scheduled, or 0.",
			func(g deadline.Group) int64 { return max(g.LastScheduled.Unix(), 0) })
	}
}

// registerRefusals starts each counter at 0, or Prometheus would miss its first increase.
func (w *deadlineWatch) registerRefusals(registry prometheus.Registerer) {
	vector := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "kmsd_deadline_refused_calls_total",
		Help: "Authorized uses of a key or secret that this node refused because it is scheduled for deletion or has lost its imported material.",
	}, []string{"kind"})
	registry.MustRegister(vector)
	counters := map[string]prometheus.Counter{}
	for _, kind := range []string{admin.DeadlineKeyDeletion, admin.DeadlineMaterialMissing, admin.DeadlineSecretDeletion} {
		counters[kind] = vector.WithLabelValues(kind)
	}
	w.refusals.Count = func(kind string) { counters[kind].Inc() }
}

// A pacer runs a task for one caller at a time, with pauses. While the task is not running, the channel
// holds the end of the pause.
type pacer chan time.Time

func newPacer() pacer {
	p := make(pacer, 1)
	p <- time.Time{}
	return p
}

// do waits for a running task, and then runs its own unless a pause has not ended. The task returns the next pause.
func (p pacer) do(ctx context.Context, task func() time.Duration) {
	select {
	case <-ctx.Done():
	case next := <-p:
		defer func() { p <- next }()
		if !time.Now().Before(next) {
			pause := task()
			next = time.Now().Add(pause)
		}
	}
}
