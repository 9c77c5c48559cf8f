package testkit

import (
	"crypto/ecdsa"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
)

// An Authority is the CA of a cluster's nodes.
type Authority = trust.Authority

// The protocols that only members may speak.
const (
	ProtocolRaft   = trust.ProtocolRaft
	ProtocolRPC    = trust.ProtocolRPC
	ProtocolGossip = trust.ProtocolGossip
)

// MemberProtocols are all of them.
var MemberProtocols = []string{ProtocolRaft, ProtocolRPC, ProtocolGossip}

// NewAuthority creates a CA that claims to belong to a cluster.
func NewAuthority(clusterID string) (*Authority, error) {
	return trust.NewAuthority(clusterID, time.Now())
}

// Rename returns a CA with the same key, whose certificates name nodes of another cluster.
func Rename(a *Authority, clusterID string) (*Authority, error) {
	key, err := a.MarshalKey()
	if err != nil {
		return nil, err
	}
	return trust.LoadAuthority(clusterID, a.Certificate(), key)
}

// NewKey makes a key such as nodes have.
func NewKey() (*ecdsa.PrivateKey, error) { return trust.NewKey() }

// NewToken returns a join token that pins a CA but is unknown to the cluster.
func NewToken(a *Authority) string { return trust.NewToken(a.SPKI()).Text() }

// PeerCredentials are TLS credentials for a cluster port: a certificate and its key. They bypass package
// trust's local checks, so only the peer validates them.
type PeerCredentials struct {
	pair tls.Certificate
}

// NoCredentials has no client certificate.
var NoCredentials = &PeerCredentials{}

// Forge issues a certificate for any node with a CA's key. It certifies a compromised member's key
// or, if of is nil, a new key.
func Forge(by *Authority, nodeID string, of *CompromisedNode) (*PeerCredentials, error) {
	key, err := trust.NewKey()
	if err != nil {
		return nil, err
	}
	if of != nil {
		key = of.Key
	}
	cert, err := by.Issue(nodeID, &key.PublicKey, time.Now())
	if err != nil {
		return nil, err
	}
	return newPapers(cert, key)
}

func newPapers(certPEM []byte, key *ecdsa.PrivateKey) (*PeerCredentials, error) {
	block, rest := pem.Decode(certPEM)
	if block == nil || len(rest) > 0 {
		return nil, errors.New("not one certificate")
	}
	return &PeerCredentials{tls.Certificate{Certificate: [][]byte{block.Bytes}, PrivateKey: key}}, nil
}

// client returns a TLS client configuration for a protocol. It does not verify the server.
func (p *PeerCredentials) client(protocol string) *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{protocol}, InsecureSkipVerify: true}
	if len(p.pair.Certificate) > 0 {
		cfg.Certificates = []tls.Certificate{p.pair}
	}
	return cfg
}

// server returns a TLS server configuration that accepts any client certificate.
func (p *PeerCredentials) server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: MemberProtocols, ClientAuth: tls.RequireAnyClientCert, Certificates: []tls.Certificate{p.pair},
	}
}
