package cluster

import (
	"context"
	"crypto/tls"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Bearer is a token from another issuer, such as Kubernetes, with which a node asks to join.
type Bearer struct {
	// Token is a secret. It is sent only to a server with a certificate from the pinned CA.
	Token string
	// Pin is the SHA-256 hash of the cluster CA's public key.
	Pin [32]byte
}

// An Applicant is a node that asks to join with a bearer token. Only Remote has been verified.
type Applicant struct {
	Token  string // a secret
	NodeID string
	// Address is the cluster address under which the node will be admitted.
	Address string
	// Remote is the host:port from which it connects.
	Remote string
}

// token returns the join token. For a bearer token it is a new one, of which only the pin matters.
func (c *JoinConfig) token() (*trust.Token, error) {
	if c.Bearer != nil {
		return trust.NewToken(c.Bearer.Pin), nil
	}
	return trust.ParseToken(c.Token)
}

// authorizeJoin checks a new node's join token or bearer token. For a bearer token, it sets
// r.TokenID to the join token that Vouch has issued.
func (s *joinServer) authorizeJoin(ctx context.Context, view *fsm.View, c *tls.Conn, r *joinRequest) error {
	switch {
	case r.Bearer == "":
		return s.checkToken(view, c, r)
	case s.vouch == nil:
		return refused("This member admits nodes only with a join token. Create one with: kmsd token create")
	case !s.isLeader():
		return awstypes.ErrNotLeader
	}
	id, err := s.vouch(ctx, Applicant{Token: r.Bearer, NodeID: r.NodeID, Address: r.Address, Remote: c.RemoteAddr().String()})
	if err == nil {
		r.TokenID = id
	}
	return err
}
