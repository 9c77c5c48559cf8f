package trust

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// JoinServer returns the TLS server configuration for ProtocolJoin, which presents the node's
// certificate and the CA that issued it. A client certificate is optional. If there is one, the
// caller must verify it (see PeerLineage). now is the wall clock; nil means time.Now.
func (c *Credentials) JoinServer(now func() time.Time) *tls.Config {
	cfg := c.base(now)
	pair := c.keypair
	pair.Certificate = [][]byte{c.leaf.Raw, c.issuer.Raw}
	cfg.Certificates = []tls.Certificate{pair}
	cfg.NextProtos = []string{ProtocolJoin}
	cfg.ClientAuth = tls.RequestClientCert
	return cfg
}

// JoinClient returns the TLS client configuration for a node that is not yet a member. It accepts
// only a server whose CA has the public key hash pin, and calls found, which may be nil, with the
// server's identity. It uses neither system roots nor trust on first use.
func JoinClient(pin [32]byte, found func(Identity), now func() time.Time) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, Time: now,
		NextProtos: []string{ProtocolJoin}, SessionTicketsDisabled: true,
		// VerifyConnection checks the chain against the pin.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			peer, err := checkPinned(cs, pin, now)
			if err == nil && found != nil {
				found(peer)
			}
			return err
		},
	}
}

// AskClient returns the TLS client configuration for a node that asks whether it was removed. It
// accepts any server, because the answer is signed (see VerifyRemoval) and the question is not
// secret.
func AskClient(now func() time.Time) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13, Time: now,
		NextProtos: []string{ProtocolJoin}, SessionTicketsDisabled: true, InsecureSkipVerify: true,
	}
}

func checkPinned(cs tls.ConnectionState, pin [32]byte, now func() time.Time) (Identity, error) {
	if cs.NegotiatedProtocol != ProtocolJoin || len(cs.PeerCertificates) != 2 {
		return Identity{}, fmt.Errorf("%w: it does not accept joining nodes", ErrRefused)
	}
	leaf, authority := cs.PeerCertificates[0], cs.PeerCertificates[1]
	hash := SPKI(authority)
	if subtle.ConstantTimeCompare(hash[:], pin[:]) != 1 {
		return Identity{}, fmt.Errorf("%w: its CA does not match the join token. The token belongs to another cluster, or the cluster has rotated its CA, as it does when a member leaves or is removed. Create another token with: kmsd token create", ErrRefused)
	}
	at := time.Now()
	if now != nil {
		at = now()
	}
	if early := leaf.NotBefore.Sub(at); early > 0 && early <= NodeLife { // it was dated by a clock that was ahead
		at = leaf.NotBefore
	}
	roots := x509.NewCertPool()
	roots.AddCert(authority)
	if err := verifyChain(leaf, roots, x509.ExtKeyUsageServerAuth, at); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	peer, err := identify(leaf)
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return peer, nil
}

// ProveKey proves that this end of the connection holds the private key of the certificate request
// csr. A node that was already admitted uses it to authenticate when it retries a request whose
// reply was lost.
func ProveKey(key *ecdsa.PrivateKey, cs tls.ConnectionState, csr []byte, nodeID string) ([]byte, error) {
	text, err := proofText(cs, csr, nodeID)
	if err != nil {
		return nil, err
	}
	hash := keyProofHash(text)
	return ecdsa.SignASN1(rand.Reader, key, hash[:])
}

// VerifyKey verifies the output of ProveKey at the other end of the same connection.
func VerifyKey(public *ecdsa.PublicKey, cs tls.ConnectionState, csr []byte, nodeID string, proof []byte) error {
	text, err := proofText(cs, csr, nodeID)
	if err != nil {
		return err
	}
	hash := keyProofHash(text)
	if !ecdsa.VerifyASN1(public, hash[:], proof) {
		return ErrProof
	}
	return nil
}

// Request creates a certificate request for the node's key, for a member that authenticates over
// ProtocolJoin.
func (c *Credentials) Request() ([]byte, error) { return NewRequest(c.key) }

// ProveKey is the function ProveKey with the node's key and ID.
func (c *Credentials) ProveKey(cs tls.ConnectionState, csr []byte) ([]byte, error) {
	return ProveKey(c.key, cs, csr, c.self.NodeID)
}

// Pins returns the public key hashes of the trusted CAs, the current one first.
func (c *Credentials) Pins() [][32]byte {
	out := make([][32]byte, 0, len(c.authorities))
	for _, a := range c.authorities {
		out = append(out, SPKI(a))
	}
	return out
}
