package cluster

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// This file is the leader's side of a certificate renewal. The member's side is in pki_renew.go.

type renewRequest struct {
	NodeID string `cbor:"1,keyasint"`
	CSR    []byte `cbor:"2,keyasint"`
	// Urgent is set if the certificate expires soon.
	Urgent bool `cbor:"3,keyasint,omitempty"`
	// Seen is the version of the node's record that the request is based on. A delayed request,
	// possibly from an earlier process, must not replace the key from a newer request, or the node
	// would use a key that no member accepts.
	Seen uint64 `cbor:"4,keyasint"`
}

type renewedRequest struct {
	NodeID string   `cbor:"1,keyasint"`
	SPKI   [32]byte `cbor:"2,keyasint"`
	Issuer [32]byte `cbor:"3,keyasint"`
}

// handleRenew announces a member's next key and issues the certificate for it.
func (l *leadership) handleRenew(ctx context.Context, from string, body []byte) ([]byte, uint64, error) {
	var r renewRequest
	if err := decodeCBOR(body, &r); err != nil || r.NodeID != from {
		return nil, 0, errRequest
	}
	public, spki, err := trust.CheckRequest(r.CSR)
	if err != nil {
		return nil, 0, err
	}
	if !r.Urgent && !l.allVotersHealthy() {
		return nil, 0, fmt.Errorf("%w: a voter is unreachable and would not recognize the new key", awstypes.ErrUnavailable)
	}
	l.members.Lock() // so that the CA does not change meanwhile
	defer l.members.Unlock()
	ca, err := l.issuer()
	if err != nil {
		return nil, 0, err
	}
	if rec, ok := l.n.machine.View().Node(r.NodeID); ok && rec.ModIndex != r.Seen && rec.NextSPKI != spki {
		return nil, 0, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The node " + r.NodeID + " has changed since it asked for a certificate."}
	}
	index, err := l.n.proposeInternal(ctx, &fsm.NodeRenew{ID: r.NodeID, NextSPKI: spki}, nil)
	if err != nil {
		return nil, 0, err
	}
	if err := l.awaitPeersStored(ctx, index, r.Urgent); err != nil {
		return nil, 0, err
	}
	now, err := l.agreedTime(ctx)
	if err != nil {
		return nil, 0, err
	}
	cert, err := ca.Issue(r.NodeID, public, now)
	return cert, index, err
}

// allVotersHealthy reports whether all voters are reachable and not far behind.
func (l *leadership) allVotersHealthy() bool {
	now := l.n.clock.Boot()
	for _, m := range l.memberStates() {
		if m.Voter && !(m.Near && now-m.Heard < healthyTimeout) {
			return false
		}
	}
	return true
}

// awaitPeersStored waits until every voter and every reachable non-voter has written the member
// list at index to disk. If all nodes lose power just after one gets a new key, they must accept
// each other on restart, and without a leader they have only these lists. An urgent renewal
// requires only a majority of the voters; the others fetch the current keys when they return.
func (l *leadership) awaitPeersStored(ctx context.Context, index uint64, urgent bool) error {
	for !l.arePeersStored(index, urgent) {
		if !sleep.For(ctx, statePollDelay) {
			return awstypes.ErrUnavailable
		}
	}
	return nil
}

func (l *leadership) arePeersStored(index uint64, urgent bool) bool {
	if l.n.peers.storedIndex.Load() < index {
		return false
	}
	now := l.n.clock.Boot()
	voters := 1 // this node
	votersStored := 1
	for _, m := range l.memberStates() {
		hasStored := m.Last.StoredPeersIndex >= index
		if m.Voter {
			voters++
			if hasStored {
				votersStored++
			}
		}
		reachable := m.Near && now-m.Heard < healthyTimeout
		required := reachable || (m.Voter && !urgent)
		if required && !hasStored {
			return false
		}
	}
	return 2*votersStored > voters
}

// handleRenewed stores which key a member uses.
func (l *leadership) handleRenewed(ctx context.Context, from string, body []byte) ([]byte, uint64, error) {
	var r renewedRequest
	if err := decodeCBOR(body, &r); err != nil || r.NodeID != from {
		return nil, 0, errRequest
	}
	index, err := l.n.proposeInternal(ctx, &fsm.NodeRenewed{ID: r.NodeID, SPKI: r.SPKI, CertIssuer: r.Issuer}, nil)
	return nil, index, err
}

// issuer returns the CA that currently issues certificates, with its key decrypted.
func (l *leadership) issuer() (*trust.Authority, error) {
	rec := l.n.machine.View().Authority()
	if rec == nil {
		return nil, errNoCA
	}
	return openCA(l.n.keyring, &rec.Current)
}
