package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// StartStaleReads serves the admin API.
func (n adminNode) StartStaleReads(ctx context.Context, d time.Duration) (*admin.StaleReads, error) {
	err := n.cluster.StartStaleReads(ctx, d)
	if err == nil && n.service.ServesStale() {
		n.ReloadCertificates() // so that clients can connect when the call returns
	}
	return staleReads(n.cluster.StaleStatus()), err
}

// StopStaleReads serves the admin API.
func (n adminNode) StopStaleReads(ctx context.Context) (*admin.StaleReads, error) {
	err := n.cluster.StopStaleReads(ctx)
	return staleReads(n.cluster.StaleStatus()), err
}

func staleReads(s cluster.StaleStatus) *admin.StaleReads {
	return &admin.StaleReads{Serving: s.Serving, LastCurrent: s.LastCurrent, Until: s.Until, StartedUntil: s.StartedUntil}
}

// Unfence serves the admin API.
func (n adminNode) Unfence() error { return n.cluster.Unfence() }

// recordFence writes an event for the operator account, once this node has a state that names it. ctx ends when
// the node stops or the fence is lifted. The latter gets an event too, because it can happen without a call.
func (n *Server) recordFence(ctx context.Context) {
	successor := n.cluster.Successor()
	for n.appendFenceEvent(ctx, "fenced", successor) != nil {
		if !sleep.For(ctx, time.Second) {
			return
		}
	}
	<-ctx.Done()
	if n.cluster.Successor() == successor {
		return
	}
	if err := n.appendFenceEvent(context.WithoutCancel(ctx), "lifted", successor); err != nil {
		n.cfg.Log.Error("cannot record that the fence was lifted", "err", err)
	}
}

func (n *Server) appendFenceEvent(ctx context.Context, state, successor string) error {
	r := n.nodeEvent("Fence")
	if r.RecipientAccount == "" {
		return awstypes.ErrUnavailable
	}
	r.Details.String("state", state)
	r.Details.String("successorNodeId", successor)
	return n.auditLog.Append(ctx, r)
}

// recordStale is cluster.Handlers.Stale.
func (n *Server) recordStale(ctx context.Context, to cluster.StaleState, view *fsm.View) error {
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
	s := n.cluster.StaleStatus()
	if !s.Until.IsZero() {
		out.StaleReads = staleReads(s)
	}
	switch {
	case s.Obstacle != nil:
		warn(out, notStaleWarning(s.Obstacle))
	case s.Serving:
		warn(out, doctor.WarnServingStale.New("this node is cut off, and serves its state of "+s.LastCurrent.Format(time.RFC3339)+
			" until "+s.Until.Format(time.RFC3339)))
	case !s.StartedUntil.IsZero():
		warn(out, doctor.WarnStaleStarted.New("kmsd stale-reads start is in effect until "+s.StartedUntil.Format(time.RFC3339)+
			", so this node ignores revocations while it is cut off"))
	}
}

// notStaleWarning says why a node without a quorum serves nothing, and what would let it serve.
func notStaleWarning(obstacle error) warning {
	text := "this node has no quorum, and serves no stale reads because " + obstacle.Error()
	switch {
	case errors.Is(obstacle, cluster.ErrClockBehind):
		return doctor.WarnClockSkew.New(text + ". Correct the clock")
	case errors.Is(obstacle, cluster.ErrStateTooOld):
		return doctor.WarnTooStale.New(text + ". Start the other members")
	}
	return doctor.WarnNoQuorum.New(text + ". To decrypt meanwhile, and ignore revocations that it has missed, run kmsd stale-reads start on it")
}

// RemovePeer implements adminapi.Node. A removed member's audit records never reach the cluster, so the accounts
// are told if it may serve stale reads, or may have served them.
func (n adminNode) RemovePeer(ctx context.Context, id string, force bool) error {
	members, _ := n.cluster.Members(ctx) // without them, the member counts as just seen
	_, wasMember := n.cluster.State().View().Node(id)
	err := n.cluster.RemovePeer(ctx, id, force)
	if err != nil && !errors.Is(err, awstypes.ErrOutcomeUnknown) {
		return err
	}
	lastContact := n.cfg.now()
	if i := slices.IndexFunc(members, func(m cluster.MemberStatus) bool { return m.ID == id }); i >= 0 {
		wasMember = true
		lastContact = lastContact.Add(-members[i].SilentFor)
	}
	if wasMember {
		n.recordRemoved(context.WithoutCancel(ctx), id, lastContact)
	}
	return err
}

// recordRemoved writes a StaleReads event for every account, if the setting has applied to the removed member.
func (n adminNode) recordRemoved(ctx context.Context, id string, lastContact time.Time) {
	view := n.cluster.State().View()
	config := view.Config()
	if config.StaleReads == 0 && config.FormerStaleUntil <= lastContact.UnixMilli() {
		return
	}
	until := time.UnixMilli(max(lastContact.Add(lease.Length).UnixMilli()+config.StaleReads, config.FormerStaleUntil))
	var details audit.Params
	details.String("state", "removed")
	details.String("nodeId", id)
	details.String("until", until.UTC().Add(time.Second).Format(time.RFC3339))
	if err := n.service.NotifyAll(ctx, view, "StaleReads", details); err != nil {
		n.cfg.Log.Error("cannot tell the accounts that a removed member may serve stale reads", "member", id, "err", err)
	}
}
