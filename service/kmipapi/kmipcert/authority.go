// Package kmipcert makes the certificates of the KMIP listener: the CA that clients trust, the
// listener's own certificates, and those of clients, with their signing requests.
//
// The CA uses RSA and no name constraints, because its certificate must load into appliances that
// cannot be updated.
//
// Trust: whoever has the CA's key can impersonate the listener, but no client, because clients are
// accepted by their stored public keys. A signing request comes from a tenant, and contributes only
// its public key to a certificate.
package kmipcert

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

const (
	authorityBits = 3072
	authorityLife = 30 * 365 * 24 * time.Hour
	// backdate lets a peer whose clock is behind, or is set to local time, accept a new certificate.
	backdate = 24 * time.Hour

	// The CA's key is sealed under this purpose and ID.
	keyPurpose = "kmsd/kmip-ca/v1"
	keyID      = "kmip"
)

// Keyring seals and opens the CA's key.
type Keyring interface {
	Seal(purpose, id string, plaintext []byte) ([]byte, error)
	Open(purpose, id string, sealed []byte) ([]byte, error)
}

// An Authority is the KMIP CA with its private key. It is safe for concurrent use.
type Authority struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// NewAuthority generates a CA, which takes about a second of CPU time.
func NewAuthority(now time.Time) (*Authority, error) {
	key, err := rsa.GenerateKey(rand.Reader, authorityBits)
	if err != nil {
		return nil, fmt.Errorf("generating the KMIP CA's key: %w", err)
	}
	template := &x509.Certificate{
		// Two CAs are trusted during a rotation, and some clients tell them apart only by name.
		Subject:   pkix.Name{CommonName: "kmsd KMIP CA " + rand.Text()[:8]},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(authorityLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := (&Authority{cert: template, key: key}).sign(template, key.Public())
	return &Authority{cert: cert, key: key}, err
}

// Seal returns the CA as the replicated state stores it.
func (a *Authority) Seal(keyring Keyring) (*fsm.AuthorityKey, error) {
	der, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return nil, fmt.Errorf("encoding the KMIP CA's key: %w", err)
	}
	defer clear(der)
	sealed, err := keyring.Seal(keyPurpose, keyID, der)
	if err != nil {
		return nil, fmt.Errorf("sealing the KMIP CA's key: %w", err)
	}
	return &fsm.AuthorityKey{Cert: a.cert.Raw, SealedKey: sealed}, nil
}

// Open is the inverse of Seal.
func Open(keyring Keyring, stored *fsm.AuthorityKey) (*Authority, error) {
	cert, err := x509.ParseCertificate(stored.Cert)
	if err != nil {
		return nil, fmt.Errorf("reading the KMIP CA's certificate: %w", err)
	}
	der, err := keyring.Open(keyPurpose, keyID, stored.SealedKey)
	if err != nil {
		return nil, fmt.Errorf("opening the KMIP CA's key: %w", err)
	}
	defer clear(der)
	parsed, _ := x509.ParsePKCS8PrivateKey(der)
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok || !key.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("the KMIP CA's key does not match its certificate")
	}
	return &Authority{cert: cert, key: key}, nil
}

func (a *Authority) sign(template *x509.Certificate, public crypto.PublicKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
	if err != nil {
		return nil, fmt.Errorf("signing a KMIP certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// Bundle returns the certificates that clients must trust, in PEM: the current CA's and, during a
// rotation, the next one's.
func Bundle(a *fsm.KMIPAuthority) string {
	if a.Next == nil {
		return encodeCertificate(a.Current.Cert)
	}
	return encodeCertificate(a.Current.Cert) + encodeCertificate(a.Next.Cert)
}

func encodeCertificate(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// usageOf returns the key usage of a TLS certificate. Windows expects RSA keys to allow encipherment.
func usageOf(public crypto.PublicKey) x509.KeyUsage {
	if _, ok := public.(*rsa.PublicKey); ok {
		return x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment
	}
	return x509.KeyUsageDigitalSignature
}
