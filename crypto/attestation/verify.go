package attestation

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha512"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
)

const (
	// maxAge is how old a document may be.
	maxAge = 5 * time.Minute
	// maxAhead is how far in the future a document's timestamp may be, to allow for clock skew.
	maxAhead = time.Minute
)

// The reasons for rejecting a document. The messages are meant to follow a colon, and reveal
// nothing that the sender does not already know.
var (
	// ErrNoRoots is returned where no root certificate is configured.
	ErrNoRoots = errors.New("no root certificate is configured for attestation documents")
	// ErrCertificate is returned for a document whose certificates are not valid at the
	// time, or do not lead to a configured root.
	ErrCertificate = errors.New("its certificate does not chain to a configured root certificate")
	// ErrSignature is returned for a document that its certificate's key did not sign.
	ErrSignature = errors.New("its signature is not valid")
	// ErrTime is returned for a document older than maxAge, or from the future.
	ErrTime = errors.New("it was not made within the last five minutes")
	// ErrPublicKey is returned for a document whose public key is missing or is not the
	// SubjectPublicKeyInfo of a 2,048-bit RSA key.
	ErrPublicKey = errors.New("it has no RSA_2048 public key")
)

// Roots are the certificates that attestation documents must chain to. They are immutable and safe
// for concurrent use. A nil *Roots trusts nothing.
type Roots struct{ certificates []*x509.Certificate }

// ParseRoots parses one or more CA certificates in PEM.
func ParseRoots(text []byte) (*Roots, error) {
	roots := new(Roots)
	for rest := text; ; {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			if len(bytes.TrimSpace(rest)) > 0 || len(roots.certificates) == 0 {
				return nil, errors.New("not PEM certificates")
			}
			return roots, nil
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("a PEM block of type %s is not a certificate", block.Type)
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("reading certificate %d: %w", len(roots.certificates)+1, err)
		}
		if !certificate.BasicConstraintsValid || !certificate.IsCA {
			return nil, fmt.Errorf("certificate %d is not a CA certificate", len(roots.certificates)+1)
		}
		roots.certificates = append(roots.certificates, certificate)
	}
}

// Verify parses a document of at most MaxSize bytes and verifies it as of the time at. It returns
// one of this package's errors, which says what is wrong.
func (r *Roots) Verify(signed []byte, at time.Time) (*Document, error) {
	if r == nil {
		return nil, ErrNoRoots
	}
	e, s, err := parse(signed)
	if err != nil {
		return nil, err
	}
	leaf, err := r.leaf(s, at)
	if err != nil {
		return nil, err
	}
	if !e.signedBy(leaf) {
		return nil, ErrSignature
	}
	if !s.madeAround(at) {
		return nil, ErrTime
	}
	key, err := s.publicKey()
	if err != nil {
		return nil, err
	}
	platform, pcrs := s.registers()
	return &Document{ModuleID: s.ModuleID, Platform: platform, pcrs: pcrs, key: key}, nil
}

// leaf returns the document's certificate if it chains to the first certificate of the bundle,
// which must be a configured root. Its only error is ErrCertificate.
func (r *Roots) leaf(s *statement, at time.Time) (*x509.Certificate, error) {
	root := r.find(s.Bundle[0].Bytes())
	if root == nil {
		return nil, ErrCertificate
	}
	chain := []*x509.Certificate{root}
	for _, der := range append(slices.Clip(s.Bundle[1:]), s.Certificate) {
		certificate, err := x509.ParseCertificate(der.Bytes())
		if err != nil || !follows(chain, certificate) {
			return nil, ErrCertificate
		}
		chain = append(chain, certificate)
	}
	between, leaf := chain[1:len(chain)-1], chain[len(chain)-1]
	if leaf.IsCA || leaf.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
		return nil, ErrCertificate
	}
	options := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}
	options.Roots.AddCert(root)
	for _, certificate := range between {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := leaf.Verify(options); err != nil {
		return nil, ErrCertificate
	}
	return leaf, nil
}

// follows reports whether the certificate's issuer is the last one in chain, and its subject
// differs from all of those in chain. That leaves a single path from leaf to root, so a sender
// cannot make crypto/x509 search many.
func follows(chain []*x509.Certificate, certificate *x509.Certificate) bool {
	for _, above := range chain {
		if bytes.Equal(above.RawSubject, certificate.RawSubject) {
			return false
		}
	}
	return bytes.Equal(chain[len(chain)-1].RawSubject, certificate.RawIssuer)
}

// find returns the configured root that has the given encoding, or nil.
func (r *Roots) find(der []byte) *x509.Certificate {
	for _, root := range r.certificates {
		if bytes.Equal(root.Raw, der) {
			return root
		}
	}
	return nil
}

// signedBy verifies the signature with ES384 (RFC 9052 §4.4, RFC 9053 §2.1).
func (e *envelope) signedBy(leaf *x509.Certificate) bool {
	key, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P384() {
		return false
	}
	signed, err := cbor.Marshal([]any{"Signature1", e.Protected, []byte{}, e.Payload})
	if err != nil {
		panic("kmsd: encoding what was signed: " + err.Error())
	}
	digest, signature := sha512.Sum384(signed), e.Signature.Bytes()
	r, s := new(big.Int).SetBytes(signature[:scalarSize]), new(big.Int).SetBytes(signature[scalarSize:])
	return ecdsa.Verify(key, digest[:], r, s)
}

func (s *statement) madeAround(at time.Time) bool {
	now := at.UnixMilli()
	if now < 0 {
		return false
	}
	if made := s.Timestamp; made > uint64(now) {
		return made-uint64(now) <= uint64(maxAhead.Milliseconds())
	}
	return uint64(now)-s.Timestamp <= uint64(maxAge.Milliseconds())
}
