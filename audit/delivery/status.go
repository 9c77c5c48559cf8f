package delivery

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// A Status describes a target's delivery progress.
type Status struct {
	Name    string
	Records uint64        // records in the log that the target has not confirmed
	Age     time.Duration // age of the oldest of them that the Sender has read
	Failed  time.Duration // time since the current outage began; 0: none
	Err     error         // the cause of the outage
	Skipped uint64        // records deleted before the target got them, since Start
}

// Status returns the target's delivery progress.
func (s *Sender) Status() Status {
	head, _ := s.cfg.Log.Head()
	settled := s.settled.Load()
	out := Status{Name: s.cfg.Name, Skipped: s.skipped.Load()}
	if head > settled {
		out.Records = head - settled
	}
	now := s.cfg.Now()
	if behind := s.behind.Load(); behind != 0 && out.Records > 0 {
		out.Age = max(0, now.Sub(time.Unix(behind, 0)))
	}
	if t := s.outage.Load(); t != nil {
		out.Failed, out.Err = max(now.Sub(t.since), 1), t.err
	}
	return out
}

// Register adds the metrics of all senders of a node.
func Register(reg prometheus.Registerer, senders []*Sender) error {
	var errs []error
	for _, s := range senders {
		labels := prometheus.Labels{"target": s.cfg.Name}
		gauge := func(name, help string, value func(Status) float64) {
			errs = append(errs, reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels},
				func() float64 { return value(s.Status()) })))
		}
		counter := func(name, help string, value func() uint64) {
			errs = append(errs, reg.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels},
				func() float64 { return float64(value()) })))
		}
		gauge("kmsd_audit_target_lag_records", "Records in this node's audit log that a target (syslog, bucket, stdout) has not confirmed yet.",
			func(s Status) float64 { return float64(s.Records) })
		gauge("kmsd_audit_target_lag_seconds",
			"Age of the oldest record that a target has not confirmed yet. A bucket confirms records every five minutes, the other targets about every ten seconds.",
			func(s Status) float64 { return s.Age.Seconds() })
		counter("kmsd_audit_target_failures_total", "Failed attempts to send records to a target. They are retried.", s.failed.Load)
		counter("kmsd_audit_target_skipped_records_total", "Records that were deleted before a target received them.", s.skipped.Load)
	}
	return errors.Join(errs...)
}
