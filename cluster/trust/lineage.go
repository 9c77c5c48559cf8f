package trust

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

// maxLineage bounds the keys of a Lineage. Regular renewals take two years to use them up.
const maxLineage = 48

// A Lineage proves that a node's key is the successor of earlier keys. It is a chain of DER
// certificates, the newest first, each signed by the key of the next one. The CA has no part
// in it, so the holder of the CA's key cannot forge one. It contains no secret.
type Lineage [][]byte

// ParseLineage parses the output of PEM. It ignores anything that is not PEM, and Ancestor
// validates the rest.
func ParseLineage(text []byte) Lineage {
	var l Lineage
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		l = append(l, block.Bytes)
	}
	return l
}

// PEM returns the lineage in the form in which it is stored.
func (l Lineage) PEM() []byte { return EncodeBundle(l) }

// Lineage returns the lineage of the current key, given the stored lineage. The stored one may
// begin with a key that was never put into use, and stored data may lack the current key.
func (c *Credentials) Lineage(stored Lineage) Lineage {
	for i, der := range stored {
		if spki, err := CertificateSPKI(der); err == nil && spki == c.self.SPKI {
			return stored[i:]
		}
	}
	return Lineage{c.leaf.Raw}
}

// Endorse signs the identity and the key of a node certificate with the key in use, and
// returns the lineage of that new key. stored is as for Lineage.
func (c *Credentials) Endorse(stored Lineage, certPEM []byte) (Lineage, error) {
	return c.endorse(stored, certPEM, "")
}

func (c *Credentials) endorse(stored Lineage, certPEM []byte, name string) (Lineage, error) {
	next, err := parseCertificate(certPEM)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, URIs: next.URIs, NotBefore: next.NotBefore, NotAfter: next.NotAfter}
	link, err := sign(template, &x509.Certificate{}, next.PublicKey, c.key)
	if err != nil {
		return nil, fmt.Errorf("endorsing the node's next key: %w", err)
	}
	l := append(Lineage{link.Raw}, c.Lineage(stored)...)
	return l[:min(len(l), maxLineage)], nil
}

// errLineage is returned for a lineage that does not lead from an accepted key to its holder.
var errLineage = errors.New("the key does not descend from a known key")

// Ancestor returns the newest identity in the lineage that accept accepts, if holder's key descends
// from its key. That may be holder itself. The caller must have proof that its peer has holder's
// key. Validity periods are ignored, as they are for members (see verifyTime).
func (l Lineage) Ancestor(holder Identity, accept Accept) (Identity, error) {
	if accept(holder.NodeID, holder.SPKI) {
		return holder, nil
	}
	var chain []*x509.Certificate
	for _, der := range l[:min(len(l), maxLineage)] {
		id, cert, err := parseLink(der)
		if err != nil || id.ClusterID != holder.ClusterID || len(chain) == 0 && id != holder {
			break
		}
		chain = append(chain, cert)
		if accept(id.NodeID, id.SPKI) {
			if !isSigned(chain) {
				break
			}
			return id, nil
		}
	}
	return Identity{}, errLineage
}

// parseLink parses one certificate of a lineage. It checks no signature.
func parseLink(der []byte) (Identity, *x509.Certificate, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return Identity{}, nil, err
	}
	id, err := identify(cert)
	return id, cert, err
}

// isSigned reports whether each certificate is signed by the key of the next one. It begins
// at the accepted end, so that a forgery is found by its first signature.
func isSigned(chain []*x509.Certificate) bool {
	for i, cert := range slices.Backward(chain[:len(chain)-1]) {
		if chain[i+1].CheckSignature(x509.ECDSAWithSHA256, cert.RawTBSCertificate, cert.Signature) != nil {
			return false
		}
	}
	return true
}

// LineageClient is like AskClient, but presents the lineage of the node's key as the client
// certificate chain. The handshake proves possession of that key.
func (c *Credentials) LineageClient(stored Lineage, now func() time.Time) *tls.Config {
	cfg := AskClient(now)
	cfg.Certificates = []tls.Certificate{{Certificate: c.Lineage(stored), PrivateKey: c.key}}
	return cfg
}

// PeerLineage returns the lineage that a LineageClient presented, or nil for other clients.
func PeerLineage(cs tls.ConnectionState) Lineage {
	var l Lineage
	for _, cert := range cs.PeerCertificates {
		l = append(l, cert.Raw)
	}
	return l
}

// IsPinned reports whether the server of a connection for ProtocolJoin has a certificate that a joining
// node would accept, from one of the CAs with these public key hashes. now is the wall clock.
func IsPinned(cs tls.ConnectionState, now func() time.Time, pins ...[32]byte) bool {
	return slices.ContainsFunc(pins, func(pin [32]byte) bool {
		_, err := checkPinned(cs, pin, now)
		return err == nil
	})
}
