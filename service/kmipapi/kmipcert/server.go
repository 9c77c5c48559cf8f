package kmipcert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
)

const (
	// serverLife is the validity period of the listener's certificates. They are replaced halfway.
	serverLife = 365 * 24 * time.Hour
	serverBits = 2048
	// maxCommonName is in characters (RFC 5280, ub-common-name).
	maxCommonName = 64
)

// ErrNoAuthority is returned for handshakes in a cluster that has never had a client.
var ErrNoAuthority = errors.New("the cluster has no KMIP client yet: run kmsd kmip client create")

// Issuer provides the listener's certificates. Their keys exist only in this node's memory. It must
// not be copied.
type Issuer struct {
	// Authority returns the CA from the applied state, or nil.
	Authority func() *fsm.KMIPAuthority
	Keyring   Keyring
	Hosts     apitls.Hosts
	Now       func() time.Time

	ecdsa, rsa leaf
}

type leaf struct {
	mu   sync.Mutex
	cert *tls.Certificate // guarded by mu; nil until it is first needed
}

// Certificate implements tls.Config.GetCertificate. It prefers ECDSA, which is much cheaper, and uses
// RSA for clients that support nothing else.
func (i *Issuer) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	cert, err := i.current(&i.ecdsa, func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) })
	anyName := *hello
	anyName.ServerName = "" // both certificates have the same names
	if err != nil || anyName.SupportsCertificate(cert) == nil {
		return cert, err
	}
	return i.current(&i.rsa, func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, serverBits) })
}

// current returns a leaf's certificate, after replacing it if it is old or from another CA.
func (i *Issuer) current(l *leaf, generate func() (crypto.Signer, error)) (*tls.Certificate, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored, now := i.Authority(), i.Now()
	if stored == nil {
		return nil, ErrNoAuthority
	}
	if c := l.cert; c != nil && bytes.Equal(c.Certificate[1], stored.Current.Cert) && fresh(c.Leaf, now) {
		return c, nil
	}
	authority, err := Open(i.Keyring, &stored.Current)
	if err != nil {
		return nil, err
	}
	key, err := generate()
	if err != nil {
		return nil, fmt.Errorf("generating the KMIP listener's key: %w", err)
	}
	l.cert, err = authority.issueServer(key, i.Hosts, now)
	return l.cert, err
}

func fresh(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && c.NotAfter.Sub(now) > serverLife/2
}

// issueServer returns a chain that includes the CA, so that products that ask their operator to
// confirm a certificate can offer the long-lived one.
func (a *Authority) issueServer(key crypto.Signer, hosts apitls.Hosts, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kmsd KMIP server"}, DNSNames: hosts.Names,
		NotBefore: now.Add(-backdate), NotAfter: now.Add(serverLife),
		BasicConstraintsValid: true, KeyUsage: usageOf(key.Public()), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if len(hosts.Names) > 0 && len(hosts.Names[0]) <= maxCommonName {
		template.Subject.CommonName = hosts.Names[0] // for clients that ignore the alternative names
	}
	for _, ip := range hosts.IPs {
		template.IPAddresses = append(template.IPAddresses, ip.AsSlice())
	}
	cert, err := a.sign(template, key.Public())
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{cert.Raw, a.cert.Raw}, PrivateKey: key, Leaf: cert}, nil
}
