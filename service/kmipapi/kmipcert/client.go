package kmipcert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// The sizes of clients' RSA keys, in bits.
const (
	minClientBits = 2048
	maxClientBits = 4096
)

// NewRequest returns a signing request (RFC 2986) for a client, in PEM.
func NewRequest(key crypto.Signer, account, name string) (string, error) {
	template := &x509.CertificateRequest{Subject: pkix.Name{Organization: []string{account}, CommonName: name}}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return "", fmt.Errorf("making the signing request: %w", err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})), nil
}

// ParseRequest verifies a signing request in PEM and returns its SubjectPublicKeyInfo. The subject
// must name the account and the client. The signature then proves that the key's holder wants to be
// this client, so nobody can register another's key, even with a copy of its request. An error
// completes the sentence "The signing request …".
func ParseRequest(text, account, name string) ([]byte, error) {
	block, rest := pem.Decode([]byte(text))
	if block == nil || !strings.HasSuffix(block.Type, "CERTIFICATE REQUEST") || len(bytes.TrimSpace(rest)) > 0 {
		return nil, errors.New("is not a single PEM block of type CERTIFICATE REQUEST")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	switch {
	case err != nil:
		return nil, errors.New("is malformed")
	case !acceptable(request.PublicKey): // first, because it bounds the cost of the signature check
		return nil, errors.New("must have an RSA key of 2,048 to 4,096 bits, or an ECDSA key on P-256 or P-384")
	case request.CheckSignature() != nil:
		return nil, errors.New("has an invalid signature")
	case request.Subject.CommonName != name || !slices.Equal(request.Subject.Organization, []string{account}):
		return nil, errors.New("must have the subject /O=" + account + "/CN=" + name)
	}
	return x509.MarshalPKIXPublicKey(request.PublicKey) // as the certificate will encode it
}

func acceptable(public crypto.PublicKey) bool {
	switch key := public.(type) {
	case *rsa.PublicKey:
		return key.N.BitLen() >= minClientBits && key.N.BitLen() <= maxClientBits
	case *ecdsa.PublicKey:
		return key.Curve == elliptic.P256() || key.Curve == elliptic.P384()
	}
	return false
}

// IssueClient returns the certificate for one of a client's keys, in PEM. Tenants choose client names,
// so the name is not the common name, which old programs would accept as a server's host name.
func (a *Authority) IssueClient(client *fsm.KMIPClient, stored *fsm.KMIPCertificate) (string, error) {
	public, err := x509.ParsePKIXPublicKey(stored.PublicKey)
	if err != nil {
		return "", fmt.Errorf("reading a KMIP client's public key: %w", err)
	}
	cert, err := a.sign(&x509.Certificate{
		Subject:   pkix.Name{Organization: []string{client.Account}, OrganizationalUnit: []string{client.Name}, CommonName: "kmsd KMIP client"},
		NotBefore: time.UnixMilli(stored.Issued).Add(-backdate), NotAfter: time.UnixMilli(stored.Expires),
		BasicConstraintsValid: true, KeyUsage: usageOf(public), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, public)
	if err != nil {
		return "", err
	}
	return encodeCertificate(cert.Raw), nil
}
