package server

import (
	"context"
	"errors"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/service"
)

const (
	// startRetryInterval is how often a node tries to record its start.
	startRetryInterval = 250 * time.Millisecond
	// invalidInterval is the minimum time between two events that count invalid credentials.
	invalidInterval = time.Minute
	// stopRecordTimeout limits the wait for a stopping node's last records.
	stopRecordTimeout = time.Second
)

func (n *Server) startRecording(ctx context.Context) {
	ctx, n.stopRecording = context.WithCancel(ctx)
	n.recordingEnded = make(chan struct{})
	n.background.Go(func() {
		defer close(n.recordingEnded)
		n.recordWhileServing(ctx)
	})
}

// recordWhileServing records the node's start, and then the invalid credentials of each minute, until ctx is
// canceled. The node serves meanwhile, even if it does not know the operator account or cannot write its log.
func (n *Server) recordWhileServing(ctx context.Context) {
	writing := context.WithoutCancel(ctx) // a canceled append may still be written, and would then be repeated
	for n.cluster.Status().OperatorAccount == "" || n.recordStart(writing) != nil {
		if !sleep.For(ctx, startRetryInterval) {
			return
		}
	}
	for sleep.For(ctx, invalidInterval) {
		_ = n.recordInvalid(writing) // the counts are kept, and the node reports a failed log
	}
}

// recordStop records what is still pending, and then the stop. A failure does not keep the node from stopping.
func (n *Server) recordStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopRecordTimeout)
	defer cancel()
	if err := n.appendLastRecords(ctx); err != nil {
		n.cfg.Log.Warn("the node's stop may be missing from the audit log", "err", err)
		return
	}
	n.logCopies.AwaitCopy(ctx)
}

func (n *Server) appendLastRecords(ctx context.Context) error {
	n.stopRecording()
	select {
	case <-n.recordingEnded:
	case <-ctx.Done(): // the disk may hang
		return ctx.Err()
	}
	stop := n.nodeEvent(audit.EventStopNode)
	stop.Details.Bool("clean", !n.hasFailed.Load())
	return errors.Join(n.recordStart(ctx), n.recordInvalid(ctx), n.auditLog.Append(ctx, stop))
}

// recordStart records the start with its original time, unless that has been done.
func (n *Server) recordStart(ctx context.Context) error {
	if n.startRecorded {
		return nil
	}
	r := n.nodeEvent(audit.EventStartNode)
	r.Time = n.started.UnixMilli()
	r.Details.String("version", version.Current().Version)
	err := n.auditLog.Append(ctx, r)
	n.startRecorded = err == nil
	return err
}

// recordInvalid records the invalid credentials since the last such event, if there were any.
func (n *Server) recordInvalid(ctx context.Context) error {
	counts := n.invalid.Take()
	if len(counts.Listed) == 0 {
		return nil
	}
	r := n.nodeEvent(invalidcred.Event)
	r.Details.Objects("sources", len(counts.Listed), func(i int, p *audit.Params) {
		e := &counts.Listed[i]
		p.String("sourceIPAddress", e.Address)
		p.String("credential", e.Credential)
		if e.AccessKeyID != "" {
			p.String("accessKeyId", e.AccessKeyID)
		}
		if e.ErrorCode != "" {
			p.String("errorCode", e.ErrorCode)
		}
		p.Int("attempts", e.Attempts)
	})
	r.Details.Int("unlistedAttempts", counts.Unlisted)
	err := n.auditLog.Append(ctx, r)
	if err != nil {
		n.invalid.PutBack(counts)
	}
	return err
}

// nodeEvent returns a service event about this node. Unlike auditEvent, it needs no leader. It has no
// account if the node has not learned the operator account.
func (n *Server) nodeEvent(name string) *audit.Record {
	r := &audit.Record{
		EventID: service.NewUUID(), EventName: name, EventSource: audit.SourceAdmin, Region: audit.GlobalRegion,
		Time: n.cfg.now().UnixMilli(), RecipientAccount: n.cluster.Status().OperatorAccount, ServiceEvent: true,
	}
	r.Details.String("nodeId", n.cluster.ID())
	r.Details.String("nodeName", n.cfg.Name)
	return r
}
