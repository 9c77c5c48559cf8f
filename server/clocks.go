package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// maxTimeAhead is how far dates in the state may be ahead of the clocks before the status warns.
const maxTimeAhead = 5 * time.Minute

// retentionTime returns the time by which audit files and usage totals expire, or zero while none may.
func (n *Server) retentionTime() time.Time {
	clocks := n.cluster.Clocks()
	if clocks.KeepsAuditFiles {
		return time.Time{}
	}
	return clocks.Trusted
}

// latestTime returns the later of the clocks' time and the state's. Either may be the right one.
func latestTime(c cluster.Clocks) time.Time {
	if c.State.After(c.Wall) {
		return c.State
	}
	return c.Wall
}

// clocksJumped reports whether a jump of the clocks has paused scheduled tasks. A node that is cut off
// cannot tell.
func (n *Server) clocksJumped() bool {
	return n.cluster.Clocks().Jumped && n.cluster.Status().LeaderID != ""
}

// timeAhead returns how far the latest date that the clocks gave to the state is ahead of them now.
func (n *Server) timeAhead() time.Duration {
	view := n.cluster.State().View()
	meta := view.Meta()
	if meta == nil {
		return 0
	}
	return max(0, time.UnixMilli(max(view.Time(), meta.DatedAhead)).Sub(n.cluster.Clocks().Wall))
}

func (n *Server) registerClockMetrics(registry prometheus.Registerer) {
	registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_clock_jump_seconds", Help: "Size of the jump of the clocks that has paused scheduled tasks until kmsd resume, or 0.",
		}, func() float64 {
			if !n.clocksJumped() {
				return 0
			}
			c := n.cluster.Clocks()
			return max(c.Wall.Sub(c.State), time.Second).Seconds() // the clocks may have jumped to the state's time
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kmsd_cluster_time_ahead_seconds", Help: "How far the cluster's time, or the dates of its records, are ahead of the members' clocks.",
		}, func() float64 { return n.timeAhead().Seconds() }))
}

// clockWarnings compares the cluster's time with the clocks.
func (n *Server) clockWarnings() (out []warning) {
	c := n.cluster.Clocks()
	if n.clocksJumped() {
		out = append(out, doctor.WarnClockJump.New(doctor.WarnClockJump.Title+": the cluster's time is "+c.State.Format(time.RFC3339)+
			". Correct the clocks or, if they are right, run kmsd resume"))
	}
	if ahead := n.timeAhead(); ahead > maxTimeAhead {
		out = append(out, doctor.WarnDatesAhead.New(doctor.WarnDatesAhead.Title+": they reach "+c.Wall.Add(ahead).Format(time.RFC3339)+
			". Correct the clocks or, if they are right, run kmsd repair-time"))
	}
	return out
}

// addSuspended adds to the status whether scheduled tasks are suspended, and why.
func (n adminNode) addSuspended(out *admin.GetStatusResponse) {
	view, clocks := n.cluster.State().View(), n.cluster.Clocks()
	s := &admin.Suspended{Since: clocks.State, ClockJump: n.clocksJumped(), ClockTime: clocks.Wall, Overdue: []admin.Overdue{}}
	switch {
	case view.Suspended():
		s.Since = time.UnixMilli(view.Meta().Suspended).UTC()
		warn(out, doctor.WarnPaused.New("the cluster was restored or recovered, and key deletion, expiration and rotation have been suspended since "+
			s.Since.Format(time.RFC3339)+": run kmsd resume to resume them"))
	case !s.ClockJump:
		return
	}
	if n.cfg.Backups.Dir != "" {
		s.BackupsBefore = clocks.Wall.Add(-n.cfg.Backups.Keep)
	}
	if age := n.cfg.AuditRetention.Age; age > 0 {
		s.AuditBefore = clocks.Wall.Add(-age)
	}
	out.Suspended = s
}
