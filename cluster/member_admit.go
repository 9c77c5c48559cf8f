package cluster

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cluster/internal/clocks"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// admitRequest is a member's request to the leader to admit a node whose proof the member
// has checked.
type admitRequest struct {
	TokenID    string `cbor:"1,keyasint"`
	CSR        []byte `cbor:"2,keyasint"`
	NodeID     string `cbor:"3,keyasint"`
	Address    string `cbor:"4,keyasint"`
	APIAddress string `cbor:"5,keyasint"`
	Version    uint32 `cbor:"6,keyasint"`
	Oldest     uint32 `cbor:"7,keyasint,omitempty"`
	Site       string `cbor:"8,keyasint,omitempty"`
	NonVoter   bool   `cbor:"9,keyasint,omitempty"`
}

// handleAdmit adds a node to the state and only then returns its certificate, so that no node ever
// holds a certificate for a key that is not in the state.
func (l *leadership) handleAdmit(ctx context.Context, body []byte) ([]byte, uint64, error) {
	var r admitRequest
	if err := decodeCBOR(body, &r); err != nil {
		return nil, 0, err
	}
	public, spki, err := trust.CheckRequest(r.CSR)
	if err != nil {
		return nil, 0, err
	}
	l.members.Lock() // so that the CA and the cluster version do not change meanwhile
	defer l.members.Unlock()
	if current := l.n.clusterVersion(); r.Oldest > current {
		return nil, 0, &awstypes.Error{Code: awstypes.CodeConflict, Message: fmt.Sprintf(
			"The node requires cluster version %d or later, but the cluster has version %d. Install an older release on the node, or a newer one on every member.",
			r.Oldest, current)}
	}
	ca, err := l.issuer()
	if err != nil {
		return nil, 0, err
	}
	now, err := l.agreedTime(ctx)
	if err != nil {
		return nil, 0, err
	}
	if err := l.checkTokenDates(r.TokenID, r.NodeID, now.UnixMilli()); err != nil {
		return nil, 0, err
	}
	cert, err := ca.Issue(r.NodeID, public, now)
	if err != nil {
		return nil, 0, &awstypes.Error{Code: awstypes.CodeTokenInvalid, Message: "The node's ID is malformed."}
	}
	index, err := l.n.proposeInternal(ctx, &fsm.NodeAdmit{TokenID: r.TokenID, Node: fsm.NodeRecord{
		ID: r.NodeID, SPKI: spki, Address: r.Address, APIAddress: r.APIAddress, Version: r.Version, CertIssuer: ca.SPKI(),
		Site: r.Site, NonVoter: r.NonVoter,
	}}, nil)
	if err != nil {
		return nil, 0, err
	}
	nudge(l.reconcileNow)
	return cert, index, nil
}

// checkTokenDates refuses what the command's timestamp would let pass: a token from clocks that were ahead,
// and one that has expired during a jump. A node that was admitted may still repeat its request.
func (l *leadership) checkTokenDates(tokenID, nodeID string, now int64) error {
	view := l.n.machine.View()
	_, admitted := view.Node(nodeID)
	token, ok := view.JoinToken(tokenID)
	if !ok || admitted {
		return nil
	}
	if clocks.IsTokenCurrent(token.Created, token.Expires, now) {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeTokenInvalid, Message: "The join token " + token.ID + " has expired. Create another one with: kmsd token create"}
}
