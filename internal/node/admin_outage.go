package node

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// StartStaleReads serves the admin API.
func (n adminNode) StartStaleReads(ctx context.Context, d time.Duration) (*admin.StaleReads, error) {
	err := n.cluster.StartStaleReads(ctx, d)
	if err == nil && n.service.ServesStale() {
		n.ReloadCertificates() // so that clients can connect when the call returns
	}
	return new(admin.StaleReads(n.cluster.StaleStatus())), err
}

// StopStaleReads serves the admin API.
func (n adminNode) StopStaleReads(ctx context.Context) (*admin.StaleReads, error) {
	err := n.cluster.StopStaleReads(ctx)
	return new(admin.StaleReads(n.cluster.StaleStatus())), err
}

// Unfence serves the admin API.
func (n adminNode) Unfence() error { return n.cluster.Unfence() }

// recordFence writes an event for the operator account, once this node has a state that names it.
func (n *Node) recordFence(ctx context.Context) {
	for ok := true; ok; ok = sleep.For(ctx, time.Second) {
		r := &audit.Record{
			EventID: service.NewUUID(), EventName: "Fence", EventSource: audit.SourceAdmin, Region: audit.GlobalRegion,
			Time: n.cfg.now().UnixMilli(), RecipientAccount: n.cluster.Status().OperatorAccount, ServiceEvent: true,
		}
		r.Details.String("nodeId", n.cluster.ID())
		r.Details.String("successorNodeId", n.cluster.Successor())
		if r.RecipientAccount != "" && n.auditLog.Append(ctx, r) == nil {
			return
		}
	}
}

// recordStale is cluster.Handlers.Stale.
func (n *Node) recordStale(ctx context.Context, to cluster.StaleState, view *fsm.View) error {
	var details audit.Params
	details.String("state", string(to))
	details.String("nodeId", n.cluster.ID())
	s := n.cluster.StaleStatus()
	if to == cluster.StateStale {
		details.String("lastCurrent", s.LastCurrent.Format(time.RFC3339))
		details.String("until", s.Until.Format(time.RFC3339))
	}
	if !s.StartedUntil.IsZero() {
		details.String("startedUntil", s.StartedUntil.Format(time.RFC3339))
	}
	return n.service.NotifyAll(ctx, view, "StaleReads", details)
}

func (n adminNode) addStaleStatus(out *admin.GetStatusResponse) {
	s := admin.StaleReads(n.cluster.StaleStatus())
	if !s.Until.IsZero() {
		out.StaleReads = &s
	}
	switch {
	case s.Serving:
		warn(out, warning{"this node is cut off, and serves its state of " + s.LastCurrent.Format(time.RFC3339) +
			" until " + s.Until.Format(time.RFC3339), showMembers})
	case !s.StartedUntil.IsZero():
		warn(out, warning{"kmsd stale-reads start is in effect until " + s.StartedUntil.Format(time.RFC3339) +
			", so this node ignores revocations while it is cut off", fixStaleReads})
	}
}
