package apitls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"time"
)

const (
	// life is the validity period of an issued certificate. A Source renews it halfway through.
	life = 30 * 24 * time.Hour
	// caValidity is the validity period of the CA. Clients keep its certificate in their own files,
	// so replacing it is the operator's decision.
	caValidity = 20 * 365 * 24 * time.Hour
	// backdate lets a client whose clock is behind accept a fresh certificate.
	backdate = time.Hour
	// serialBits is the size of a serial number. RFC 5280 allows 20 octets.
	serialBits = 127
)

// An Authority is the CA that signs the certificates of one cluster's API listeners. It is safe for
// concurrent use.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewAuthority creates a cluster's API CA: an ECDSA P-256 key and a self-signed certificate. Its
// constraints permit only server certificates issued directly by it, and exclude the names of the
// nodes of the cluster clusterID (RFC 5280 sections 4.2.1.9, 4.2.1.10 and 4.2.1.12).
func NewAuthority(clusterID string, now time.Time) (*Authority, error) {
	if clusterID == "" {
		return nil, errors.New("an API CA needs the cluster's ID")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating the API CA's key: %w", err)
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "kmsd API " + clusterID},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(caValidity),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		// The cluster's ID is the host of a node's URI. Excluding every URI would
		// need an empty constraint, on which implementations differ.
		PermittedDNSDomainsCritical: true,
		ExcludedURIDomains:          []string{clusterID},
	}
	cert, err := sign(template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("signing the API CA's certificate: %w", err)
	}
	return &Authority{cert: cert, key: key}, nil
}

// ParseAuthority loads a CA from the results of Certificate and MarshalKey. It retains neither
// slice.
func ParseAuthority(cert, key []byte) (*Authority, error) {
	c, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, fmt.Errorf("reading the API CA's certificate: %w", err)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(key)
	if err != nil {
		return nil, errors.New("reading the API CA's key: not a PKCS #8 key")
	}
	k, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || !k.PublicKey.Equal(c.PublicKey) || !c.IsCA {
		return nil, errors.New("the API CA's key does not match its certificate")
	}
	return &Authority{cert: c, key: k}, nil
}

// Certificate returns the CA certificate in DER. It is not secret.
func (a *Authority) Certificate() []byte { return append([]byte(nil), a.cert.Raw...) }

// MarshalKey returns the private key as PKCS #8. It is a secret: the caller seals
// it before it enters the replicated state.
func (a *Authority) MarshalKey() ([]byte, error) { return x509.MarshalPKCS8PrivateKey(a.key) }

// Issue generates an ECDSA P-256 key and a server certificate for hosts. The certificate expires
// after life, or with the CA if that is sooner. Issue fails if hosts is empty or the CA is not
// valid at now.
func (a *Authority) Issue(hosts Hosts, now time.Time) (*tls.Certificate, error) {
	if hosts.empty() {
		return nil, errors.New("a certificate needs a name or an address")
	}
	if now.Before(a.cert.NotBefore) || now.After(a.cert.NotAfter) {
		return nil, fmt.Errorf("the API CA is only valid from %s to %s: if this node's clock is right, replace the CA with kmsd rotate-ca",
			a.cert.NotBefore.Format(time.RFC3339), a.cert.NotAfter.Format(time.RFC3339))
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating the API's key: %w", err)
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "kmsd API"},
		DNSNames:              hosts.Names,
		IPAddresses:           hosts.ips(),
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(life),
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	leaf, err := sign(template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("signing the API's certificate: %w", err)
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

func sign(template, parent *x509.Certificate, public *ecdsa.PublicKey, key *ecdsa.PrivateKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), serialBits))
	if err != nil {
		return nil, err
	}
	template.SerialNumber = serial
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

const pemCertificate = "CERTIFICATE"

// EncodePEM returns a DER certificate as PEM: the file that clients name in
// AWS_CA_BUNDLE.
func EncodePEM(cert []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: cert})
}
