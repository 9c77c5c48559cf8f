package trust

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The application protocols (RFC 7301) of the cluster port.
const (
	ProtocolRaft   = "kmsd-raft/1"   // hashicorp/raft's network transport
	ProtocolRPC    = "kmsd-rpc/1"    // lease heartbeats, forwarded calls, membership
	ProtocolGossip = "kmsd-gossip/1" // memberlist's streams
	ProtocolJoin   = "kmsd-join/1"   // non-members; only the server needs a certificate
)

// ErrRefused is returned when a peer is not the expected node or is not a member. The connection is
// closed, and the wrapping error has the details for the log.
var ErrRefused = errors.New("peer refused")

// Accept reports whether this public key belongs to this node in the replicated state. It
// is called during handshakes, from many goroutines.
type Accept func(nodeID string, spki [32]byte) bool

// Credentials are a node's certificate and key, and the CAs against which it verifies its peers.
// They are immutable.
type Credentials struct {
	self        Identity
	leaf        *x509.Certificate
	issuer      *x509.Certificate // of leaf
	key         *ecdsa.PrivateKey
	keypair     tls.Certificate
	authorities []*x509.Certificate
	roots       *x509.CertPool
}

// NewCredentials combines a node's certificate and key with the CAs that it trusts: one, or more
// during a rotation. It fails if they do not match.
func NewCredentials(certPEM []byte, key *ecdsa.PrivateKey, bundlePEM []byte) (*Credentials, error) {
	leaf, err := parseCertificate(certPEM)
	if err != nil {
		return nil, fmt.Errorf("reading the node's certificate: %w", err)
	}
	authorities, err := ParseBundle(bundlePEM)
	if err != nil {
		return nil, fmt.Errorf("reading the cluster's CAs: %w", err)
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, ErrOtherKey
	}
	self, err := identify(leaf)
	if err != nil {
		return nil, err
	}
	c := &Credentials{self: self, leaf: leaf, key: key, authorities: authorities, roots: x509.NewCertPool(),
		keypair: tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}}
	for _, a := range authorities {
		c.roots.AddCert(a)
		if c.issuer == nil && leaf.CheckSignatureFrom(a) == nil {
			c.issuer = a
		}
	}
	if c.issuer == nil {
		return nil, errors.New("the node's certificate is not from this cluster: it was not issued by a trusted CA")
	}
	if err := verifyChain(leaf, c.roots, x509.ExtKeyUsageClientAuth, leaf.NotBefore); err != nil {
		return nil, fmt.Errorf("the node's certificate is not from this cluster: %w", err)
	}
	return c, nil
}

// ErrOtherKey is returned by NewCredentials when the key is not the certificate's.
var ErrOtherKey = errors.New("the node's key does not match its certificate")

// WithAuthorities returns the same credentials with a different set of trusted CAs, which must
// include the issuer of the node's own certificate.
func (c *Credentials) WithAuthorities(bundlePEM []byte) (*Credentials, error) {
	return NewCredentials(encodeCertificate(c.leaf), c.key, bundlePEM)
}

// Issuer returns the public key hash of the CA that issued the node's certificate.
func (c *Credentials) Issuer() [32]byte { return SPKI(c.issuer) }

// Trusts reports whether a trusted CA has the given public key hash.
func (c *Credentials) Trusts(authority [32]byte) bool {
	return slices.ContainsFunc(c.authorities, func(a *x509.Certificate) bool { return SPKI(a) == authority })
}

// Identity returns the identity in the node's certificate.
func (c *Credentials) Identity() Identity { return c.self }

// PublicKey returns the certificate's public key.
func (c *Credentials) PublicKey() *ecdsa.PublicKey { return &c.key.PublicKey }

// NotBefore and NotAfter return the certificate's validity period.
func (c *Credentials) NotBefore() time.Time { return c.leaf.NotBefore }
func (c *Credentials) NotAfter() time.Time  { return c.leaf.NotAfter }

// Server returns the TLS server configuration for members. It rejects connections that negotiate
// none of the given protocols. now is the wall clock; nil means time.Now.
func (c *Credentials) Server(accept Accept, now func() time.Time, protocols ...string) *tls.Config {
	cfg := c.base(now)
	cfg.NextProtos = protocols
	cfg.ClientAuth = tls.RequireAnyClientCert // VerifyConnection checks the chain
	cfg.VerifyConnection = func(cs tls.ConnectionState) error {
		if !slices.Contains(protocols, cs.NegotiatedProtocol) {
			return fmt.Errorf("%w: no protocol in common", ErrRefused)
		}
		_, err := c.verify(cs, x509.ExtKeyUsageClientAuth, accept, now)
		return err
	}
	return cfg
}

// Listen returns the configuration of the cluster port: Server for members, and
// JoinServer for a peer that asks for ProtocolJoin and nothing else.
func (c *Credentials) Listen(accept Accept, now func() time.Time, protocols ...string) *tls.Config {
	members, joiners := c.Server(accept, now, protocols...), c.JoinServer(now)
	cfg := members.Clone()
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Equal(hello.SupportedProtos, joiners.NextProtos) {
			return joiners, nil
		}
		return members, nil
	}
	return cfg
}

// AnyMember is used in place of a node ID when any member may answer.
const AnyMember = ""

// Client returns the TLS client configuration for one protocol. It accepts only the node nodeID as
// the server, or any member if nodeID is AnyMember. now is the wall clock; nil means time.Now.
func (c *Credentials) Client(protocol, nodeID string, accept Accept, now func() time.Time) *tls.Config {
	cfg := c.base(now)
	cfg.NextProtos = []string{protocol}
	// Host names and system roots are not used. VerifyConnection checks the chain against the
	// cluster CA, and the node by its ID.
	cfg.InsecureSkipVerify = true
	cfg.VerifyConnection = func(cs tls.ConnectionState) error {
		if cs.NegotiatedProtocol != protocol {
			return fmt.Errorf("%w: no protocol in common", ErrRefused)
		}
		peer, err := c.verify(cs, x509.ExtKeyUsageServerAuth, accept, now)
		if err == nil && nodeID != AnyMember && peer.NodeID != nodeID {
			err = fmt.Errorf("%w: node %s answered for node %s", ErrRefused, peer.NodeID, nodeID)
		}
		return err
	}
	return cfg
}

func (c *Credentials) base(now func() time.Time) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{c.keypair},
		MinVersion:   tls.VersionTLS13,
		MaxVersion:   tls.VersionTLS13,
		Time:         now,
		// A resumed session would not be checked again.
		SessionTicketsDisabled: true,
	}
}

// verify authenticates the peer. It checks the chain and the cluster ID, and that the state has
// this node ID with this public key.
func (c *Credentials) verify(cs tls.ConnectionState, usage x509.ExtKeyUsage, accept Accept, now func() time.Time) (Identity, error) {
	if len(cs.PeerCertificates) == 0 {
		return Identity{}, fmt.Errorf("%w: no certificate", ErrRefused)
	}
	leaf := cs.PeerCertificates[0]
	if err := verifyChain(leaf, c.roots, usage, verifyTime(leaf, now)); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	peer, err := identify(leaf)
	switch {
	case err != nil:
		return Identity{}, fmt.Errorf("%w: %w", ErrRefused, err)
	case peer.ClusterID != c.self.ClusterID:
		return Identity{}, fmt.Errorf("%w: cluster %s", ErrRefused, peer.ClusterID)
	case !accept(peer.NodeID, peer.SPKI):
		return Identity{}, fmt.Errorf("%w: node %s is not a member, or its key is unknown", ErrRefused, peer.NodeID)
	}
	return peer, nil
}

// verifyTime returns the time at which a member's certificate is verified: now, clamped to the
// validity period. A member, or a whole cluster, that was down until its certificate expired
// must be able to come back and renew it, and a certificate that was dated by a wrong clock must
// work after the clock is corrected. That is safe, because a key is accepted only while it is in the state, and
// each renewal replaces the key.
func verifyTime(leaf *x509.Certificate, now func() time.Time) time.Time {
	at := time.Now()
	if now != nil {
		at = now()
	}
	switch {
	case at.After(leaf.NotAfter):
		return leaf.NotAfter
	case at.Before(leaf.NotBefore):
		return leaf.NotBefore
	}
	return at
}

// verifyChain checks that a trusted CA issued the certificate directly, and that the certificate
// lists the usage explicitly.
func verifyChain(leaf *x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage, now time.Time) error {
	if !slices.Contains(leaf.ExtKeyUsage, usage) { // crypto/x509 treats an empty list as any usage
		return errors.New("the certificate is not for this usage")
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return err
}

// Peer returns the identity of the peer of a verified connection.
func Peer(cs tls.ConnectionState) (Identity, error) {
	if len(cs.PeerCertificates) == 0 {
		return Identity{}, fmt.Errorf("%w: no certificate", ErrRefused)
	}
	return identify(cs.PeerCertificates[0])
}
