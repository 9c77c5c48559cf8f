package cluster

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// metrics are the metrics of a node. The collectors always exist, even without a
// registerer.
type metrics struct {
	registerer prometheus.Registerer
	registered []prometheus.Collector

	proposals     *prometheus.CounterVec
	proposeTime   prometheus.Histogram
	heartbeats    *prometheus.CounterVec
	heartbeatTime prometheus.Histogram
	expiryWaits   prometheus.Counter
	stableWait    prometheus.Histogram
	barrierWait   prometheus.Histogram
	views         *prometheus.CounterVec
	byLease       prometheus.Counter // of views
	byIndex       prometheus.Counter // of views
	unproved      prometheus.Counter // of views
	retries       prometheus.Counter
	purges        *prometheus.CounterVec
}

func newMetrics(n *Node, r prometheus.Registerer) (*metrics, error) {
	buckets := prometheus.ExponentialBuckets(0.0005, 2, 14) // 0.5 ms to 4 s
	m := &metrics{
		registerer: r,
		proposals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_cluster_proposals_total",
			Help: "Commands proposed on this node, by outcome.",
		}, []string{"result"}),
		proposeTime: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kmsd_cluster_propose_seconds", Buckets: buckets,
			Help: "Latency from proposing a command until the cluster acknowledges it.",
		}),
		heartbeats: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_cluster_beats_total",
			Help: "Lease heartbeats sent by this node as leader: answered, ignored (another term), or lost.",
		}, []string{"result"}),
		heartbeatTime: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kmsd_cluster_beat_seconds", Buckets: buckets,
			Help: "Round-trip time of answered lease heartbeats, including the time for which the member delayed its reply.",
		}),
		expiryWaits: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kmsd_cluster_leases_outlived_total",
			Help: "On the leader, how often a write had to wait for a lease to expire because the member that held it was unreachable or lagging.",
		}),
		stableWait: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kmsd_cluster_stable_wait_seconds", Buckets: buckets,
			Help: "On the leader, time from applying a log entry until no node could serve a state without it.",
		}),
		barrierWait: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kmsd_cluster_gate_wait_seconds", Buckets: buckets,
			Help: "Time that responses waited for a write they depended on to be acknowledged. Responses that did not wait are not counted.",
		}),
		views: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_cluster_views_total",
			Help: "Requests by how this node verified that its state was up to date: lease, read_index (it asked the leader), or none (refused).",
		}, []string{"proof"}),
		retries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kmsd_cluster_forward_retries_total",
			Help: "Attempts to forward a request to the leader that got no response.",
		}),
		purges: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kmsd_cluster_purges_total",
			Help: "Attempts to remove destroyed secrets from the disk: done, failed, or postponed.",
		}, []string{"result"}),
	}
	m.byLease = m.views.WithLabelValues("lease")
	m.byIndex = m.views.WithLabelValues("read_index")
	m.unproved = m.views.WithLabelValues("none")
	return m, m.register(n)
}

func (m *metrics) register(n *Node) error {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	if m.registerer == nil {
		return nil
	}
	for _, c := range append(n.faultGauges(),
		m.proposals, m.proposeTime, m.heartbeats, m.heartbeatTime, m.expiryWaits, m.stableWait, m.barrierWait, m.views, m.retries, m.purges,
		gauge("kmsd_cluster_leader", "1 while this node is the leader and has finished starting its term.", n.leadsGauge),
		gauge("kmsd_cluster_failure_tolerance",
			"On the leader, how many more voters can fail without the cluster losing quorum; -1 on other nodes.", n.toleranceGauge),
		gauge("kmsd_cluster_non_voter", "1 if this node has joined with --non-voter.", func() float64 { return flag(n.IsNonVoter()) }),
		gauge("kmsd_cluster_stale_reads_seconds", "While this node is cut off and serves stale reads, the time until they end; otherwise 0.", n.staleGauge),
		gauge("kmsd_cluster_ready", "1 while this node may serve reads.", n.readyGauge),
		gauge("kmsd_cluster_term", "The latest Raft term in which this node was the leader or heard from one.", n.termGauge),
		gauge("kmsd_cluster_lease_seconds", "Time left on this node's read lease; 0 when it has no valid lease.", n.leaseGauge),
		gauge("kmsd_cluster_leases", "On the leader, how many other members may have a lease.", n.leasesGauge),
		gauge("kmsd_cluster_applied_index", "The log index that this node's state machine has published.",
			func() float64 { return float64(n.applied.Load()) }),
		gauge("kmsd_cluster_stable_index", "The highest log index that this node knows to be acknowledged.",
			func() float64 { return float64(n.stable.Load()) }),
		gauge("kmsd_cluster_raft_silent_seconds",
			"How long Raft's main goroutine has been unresponsive because it is waiting for the disk or reading a snapshot; 0 while it responds.",
			func() float64 { return time.Duration(n.raftUnresponsive.Load()).Seconds() }),
		gauge("kmsd_raft_stalled_seconds",
			"How long this node has had log entries to commit or apply without making progress; 0 for the first five seconds, and while it has nothing to do.",
			func() float64 { return n.stall.duration().Seconds() }),
		gauge("kmsd_cluster_clock_offset_seconds", "How far this node's wall clock is ahead of the median of the members' clocks; 0 while that is not known.",
			func() float64 { return n.skew().Seconds() }),
		gauge("kmsd_cluster_certificate_expiry_timestamp_seconds", "When this node's certificate for the cluster port expires, in seconds since 1970.",
			n.certificateGauge),
		gauge("kmsd_cluster_keyring_seals", "Encryptions by this process under the keyring's current term.",
			func() float64 { return float64(n.keyring.Seals()) }),
		gauge("kmsd_cluster_snapshots_failing_seconds",
			"How long this node has been unable to write a snapshot, which makes its log grow; 0 when snapshots succeed.", n.snapshotSeconds),
		gauge("kmsd_cluster_root_key_rotation_seconds",
			"How long the current root key rotation has been running; 0 when there is none. A rotation waits for members that are down.", n.rootRotation.seconds),
		gauge("kmsd_cluster_destroyed_secrets_on_disk_seconds",
			"Time since the destruction of the oldest destroyed secret that may still be on this node's disk; 0 when there is none.", n.remnantSeconds),
	) {
		if err := m.registerer.Register(c); err != nil {
			m.unregister()
			return err
		}
		m.registered = append(m.registered, c)
	}
	return nil
}

// unregister removes the metrics, so that another node can use the registry.
func (m *metrics) unregister() {
	for _, c := range m.registered {
		m.registerer.Unregister(c)
	}
	m.registered = nil
}

func (m *metrics) proposed(err error, r fsm.Result, took time.Duration) {
	result := "applied"
	switch {
	case errors.Is(err, awstypes.ErrNotLeader):
		result = "not_leader"
	case errors.Is(err, awstypes.ErrUnavailable), errors.Is(err, errUpgrading):
		result = "unavailable"
	case errors.Is(err, awstypes.ErrOutcomeUnknown):
		result = "unknown"
	case err != nil:
		result = "invalid"
	case r.Conflict:
		result = "conflict"
	case r.Repeat != nil:
		result = "repeat"
	case r.Err != nil:
		result = "refused"
	}
	m.proposals.WithLabelValues(result).Inc()
	if err == nil && !r.Conflict {
		m.proposeTime.Observe(took.Seconds())
	}
}

func flag(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// faultGauges returns the metrics that show why this node has no lease.
func (n *Node) faultGauges() (out []prometheus.Collector) {
	for reason, fault := range map[string]error{
		"none": lease.ErrNone, "expired": lease.ErrExpired, "clock": lease.ErrClock, "behind": lease.ErrBehind,
	} {
		out = append(out, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_lease_missing", ConstLabels: prometheus.Labels{"reason": reason},
			Help: "1 for the reason why this node has no lease: none was granted, it has expired, a clock has jumped, or the node is lagging.",
		}, func() float64 { return flag(errors.Is(n.mayServe(), fault)) }))
	}
	return out
}

func (n *Node) certificateGauge() float64 {
	if c := n.certs.current(); c != nil {
		return float64(c.NotAfter().Unix())
	}
	return 0 // the node is being opened
}

func (n *Node) leaseGauge() float64 { return n.leaseLeft().Seconds() }

func (n *Node) leasesGauge() float64 {
	l := n.lead.Load()
	if l == nil {
		return 0
	}
	held := 0
	for _, m := range l.memberStates() {
		if m.Until+lease.Margin > n.clock.Boot() {
			held++
		}
	}
	return float64(held)
}

func (n *Node) leadsGauge() float64 {
	l := n.lead.Load()
	return flag(l != nil && l.isOpen())
}

func (n *Node) readyGauge() float64 {
	return flag(n.leases.Load() != nil && n.Ready() == nil) // there are none before Raft runs
}

func (n *Node) termGauge() float64 {
	if l := n.leases.Load(); l != nil {
		return float64(max(l[0].Term, l[1].Term))
	}
	return 0
}
