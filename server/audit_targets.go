package server

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/service"
)

const (
	// finalSendTimeout is how long a stopping node waits for the targets to accept the remaining records.
	finalSendTimeout = 5 * time.Second
	// The status warns when a target has been failing for targetFailureThreshold, or is missing
	// records that are older than targetLagThreshold.
	targetFailureThreshold = time.Minute
	targetLagThreshold     = 15 * time.Minute
)

// startAuditSenders starts sending audit records to the configured targets.
func (n *Server) startAuditSenders(ctx context.Context, registry prometheus.Registerer) error {
	cfg, now := &n.cfg.AuditTargets, n.cfg.now
	targets := map[string]delivery.Target{}
	if cfg.Syslog != "" {
		targets[config.TargetSyslog] = cfg.NewSyslog(n.cfg.Name, now)
	}
	if cfg.Stdout {
		targets[config.TargetStdout] = delivery.NewStream(n.cfg.Stdout, now)
	}
	if cfg.Bucket != "" {
		store, err := cfg.OpenBucket(ctx)
		if err != nil {
			return fmt.Errorf("opening the audit bucket: %w", err)
		}
		bucket := delivery.BucketConfig{Store: store, Trail: n.cluster.ID(), Now: now, Account: func() (string, bool) {
			id := n.cluster.Status().OperatorAccount
			return id, id != ""
		}}
		if cfg.DigestKey != "" {
			bucket.Key = n.digestKey
		}
		targets[config.TargetBucket] = delivery.NewBucket(bucket)
	}
	for _, name := range []string{config.TargetSyslog, config.TargetBucket, config.TargetStdout} {
		if targets[name] == nil {
			continue
		}
		s, err := delivery.Start(delivery.Config{
			Name:   name,
			Log:    n.auditLog,
			Dir:    n.cfg.AuditDir,
			File:   filepath.Join(n.cfg.DataDir, "sent-"+name+".json"),
			Target: targets[name],
			Urgent: slices.Contains(cfg.Await, name),
			Keep:   cfg.Unsent == config.UnsentRefuse,
			Now:    now,
			Logger: n.cfg.Log,
		})
		if err != nil {
			return err
		}
		n.senders = append(n.senders, s)
	}
	return delivery.Register(registry, n.senders)
}

// auditDestination returns the destination of the calls' audit records: the audit log, plus the targets
// that must receive a record before the response is sent.
func (n *Server) auditDestination() service.AuditLog {
	var awaited []*delivery.Sender
	for _, s := range n.senders {
		if slices.Contains(n.cfg.AuditTargets.Await, s.Status().Name) {
			awaited = append(awaited, s)
		}
	}
	if awaited == nil {
		return n.auditLog
	}
	return &delivery.AwaitedLog{
		Log:     n.auditLog,
		Targets: awaited,
		Limit:   n.cfg.AuditTargets.AwaitLimit,
		Refuse:  n.cfg.AuditTargets.Unsent == config.UnsentRefuse,
	}
}

// stopAuditSenders stops the senders, giving the targets up to finalSendTimeout to accept the
// remaining records.
func (n *Server) stopAuditSenders(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finalSendTimeout)
	defer cancel()
	var stopping sync.WaitGroup
	for _, s := range n.senders {
		stopping.Go(func() { s.Stop(ctx) })
	}
	stopping.Wait()
}

// auditTargetWarnings returns warnings about targets that are failing or lagging.
func (n *Server) auditTargetWarnings() (out []string) {
	for _, sender := range n.senders {
		s := sender.Status()
		if s.Failed < targetFailureThreshold && s.Age < targetLagThreshold {
			continue
		}
		text := fmt.Sprintf("the audit target %s is missing %d records from this node", s.Name, s.Records)
		if s.Err != nil {
			text += ", and has been failing since " + n.cfg.now().Add(-s.Failed).UTC().Format(time.RFC3339) + ": " + strings.ReplaceAll(s.Err.Error(), "\n", "; ")
		}
		out = append(out, text)
	}
	return out
}
