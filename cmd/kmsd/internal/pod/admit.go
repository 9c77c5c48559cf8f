package pod

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/kube"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// eventAuthorize is the audit event for a pod that asks to join.
	eventAuthorize = "AuthorizePodJoin"
	// ticketLifetime is the lifetime of the join token under which a pod is admitted.
	ticketLifetime = time.Minute
)

// Vouch implements cluster.Config.Vouch. A pod's token admits one node at that pod's address, in
// place of a member at the same address that no longer answers.
func (m *Member) Vouch(ctx context.Context, a cluster.Applicant) (tokenID string, err error) {
	if m.node.Load() == nil {
		return "", awstypes.ErrUnavailable
	}
	id, err := m.verifier.Verify(ctx, a.Token, time.Now())
	ordinal, ours := m.pod.ordinalOf(id.Pod)
	switch {
	case errors.Is(err, kube.ErrToken):
		return "", m.refuse(ctx, a, id, err.Error())
	case err != nil:
		return "", err
	case !ours || a.Address != m.pod.address(ordinal):
		return "", m.refuse(ctx, a, id, "the token's pod does not have the node's address")
	}
	m.changes.Lock()
	defer m.changes.Unlock()
	if err := m.removeAt(ctx, ordinal, a.NodeID, "its pod has lost its volume"); err != nil {
		return "", err
	}
	if tokenID, err = m.createTicket(ctx, id); err != nil {
		return "", err
	}
	details := describe(a, id)
	details.String("tokenId", tokenID)
	return tokenID, m.node.Load().RecordEvent(ctx, eventAuthorize, details, nil)
}

// createTicket creates a join token for one node and discards its secret. It fails while the CA is
// being rotated, which follows each removal; the pod then retries with the new pin.
func (m *Member) createTicket(ctx context.Context, id kube.Identity) (string, error) {
	c, now, creator := m.node.Load().Cluster(), time.Now(), id.Subject+"/"+id.Pod
	view, err := c.View(ctx)
	if err != nil {
		return "", err
	}
	spec := fsm.JoinToken{Created: now.UnixMilli(), Expires: now.Add(ticketLifetime).UnixMilli(), Uses: 1, CreatedBy: creator}
	_, create, err := c.NewJoinToken(view, spec)
	if err != nil {
		return "", err
	}
	if err := deleteTickets(ctx, c, view, creator); err != nil {
		return "", err
	}
	return create.Token.ID, propose(ctx, c, &create)
}

// deleteTickets deletes a pod's earlier join tokens. A pod that keeps failing to join would
// otherwise reach the cluster's limit.
func deleteTickets(ctx context.Context, c *cluster.Node, view *fsm.View, creator string) error {
	for _, token := range view.JoinTokens() {
		if token.CreatedBy != creator {
			continue
		}
		if err := propose(ctx, c, &fsm.TokenDelete{ID: token.ID}); err != nil {
			return err
		}
	}
	return nil
}

func propose(ctx context.Context, c *cluster.Node, args fsm.Args) error {
	command, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: time.Now().UnixMilli()}, args)
	if err != nil {
		return err
	}
	result, _, err := c.Propose(ctx, command)
	switch {
	case err != nil:
		return err
	case result.Err != nil:
		return result.Err
	case result.Conflict:
		return awstypes.ErrUnavailable
	}
	return nil
}

// refuse records a refusal and returns it. Anyone who reaches the cluster port can cause refusals,
// so they are recorded at a limited rate. The node's log has all of them.
func (m *Member) refuse(ctx context.Context, a cluster.Applicant, id kube.Identity, why string) error {
	refusal := &awstypes.Error{Code: awstypes.CodeTokenInvalid, Message: "The pod is not admitted: " + why + "."}
	if !m.refusals.Allow() {
		return refusal
	}
	if err := m.node.Load().RecordEvent(ctx, eventAuthorize, describe(a, id), refusal); err != nil {
		return fmt.Errorf("recording a refusal: %w", err)
	}
	return refusal
}

func describe(a cluster.Applicant, id kube.Identity) (details audit.Params) {
	details.String("nodeId", fmt.Sprintf("%.64s", a.NodeID))
	details.String("address", fmt.Sprintf("%.264s", a.Address))
	details.String("remoteAddress", a.Remote)
	if id.Subject != "" {
		details.String("serviceAccount", id.Subject)
		details.String("pod", id.Pod)
		details.String("podUid", id.PodUID)
	}
	return details
}
