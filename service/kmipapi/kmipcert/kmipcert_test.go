package kmipcert_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
)

const account = "111122223333"

// plain is a keyring that does not encrypt.
type plain struct{}

func (plain) Seal(_, _ string, b []byte) ([]byte, error) { return bytes.Clone(b), nil }
func (plain) Open(_, _ string, b []byte) ([]byte, error) { return bytes.Clone(b), nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func ecKey(curve elliptic.Curve) crypto.Signer { return must(ecdsa.GenerateKey(curve, rand.Reader)) }

func TestParseRequest(t *testing.T) {
	t.Parallel()
	key := ecKey(elliptic.P256())
	request := func(key crypto.Signer, account, name string) string {
		return must(kmipcert.NewRequest(key, account, name))
	}
	good := request(key, account, "db")
	if got, err := kmipcert.ParseRequest(good, account, "db"); !bytes.Equal(got, must(x509.MarshalPKIXPublicKey(key.Public()))) {
		t.Errorf("got the key %x, %v", got, err)
	}
	renamed, _ := pem.Decode([]byte(request(key, "444455556666", "db")))
	renamed.Bytes = bytes.Replace(renamed.Bytes, []byte("444455556666"), []byte(account), 1)
	for name, c := range map[string][2]string{
		"another account":  {request(key, "444455556666", "db"), "must have the subject /O=111122223333/CN=db"},
		"another client":   {request(key, account, "nas"), "must have the subject"},
		"a changed name":   {string(pem.EncodeToMemory(renamed)), "has an invalid signature"},
		"RSA 1024":         {request(must(rsa.GenerateKey(rand.Reader, 1024)), account, "db"), "must have an RSA key of"},
		"P-224":            {request(ecKey(elliptic.P224()), account, "db"), "must have an RSA key of"},
		"Ed25519":          {request(ed25519.NewKeyFromSeed(make([]byte, 32)), account, "db"), "must have an RSA key of"},
		"two requests":     {good + good, "is not a single PEM block"},
		"another PEM type": {strings.ReplaceAll(good, "CERTIFICATE REQUEST", "PRIVATE KEY"), "is not a single PEM block"},
	} {
		if _, err := kmipcert.ParseRequest(c[0], account, "db"); err == nil || !strings.HasPrefix(err.Error(), c[1]) {
			t.Errorf("%s: got %v, want %s", name, err, c[1])
		}
	}
}

func FuzzParseRequest(f *testing.F) {
	seed, _ := pem.Decode([]byte(must(kmipcert.NewRequest(ecKey(elliptic.P256()), account, "db"))))
	f.Add(seed.Bytes)
	f.Fuzz(func(t *testing.T, der []byte) {
		public, err := kmipcert.ParseRequest(string(pem.EncodeToMemory(&pem.Block{Type: seed.Type, Bytes: der})), account, "db")
		if _, unusable := x509.ParsePKIXPublicKey(public); err == nil && unusable != nil {
			t.Errorf("accepted a key that cannot be certified: %v", unusable)
		}
	})
}

// hello is from a TLS 1.2 client with one cipher suite.
func hello(suite uint16) *tls.ClientHelloInfo {
	return &tls.ClientHelloInfo{
		ServerName: "another.example.com", SupportedVersions: []uint16{tls.VersionTLS12}, CipherSuites: []uint16{suite},
		SupportedCurves: []tls.CurveID{tls.CurveP256},
	}
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	var stored *fsm.KMIPAuthority
	issuer := &kmipcert.Issuer{
		Authority: func() *fsm.KMIPAuthority { return stored }, Keyring: plain{}, Now: func() time.Time { return now },
		Hosts: apitls.Hosts{Names: []string{"kms.example.com"}, IPs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
	}
	modern := hello(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
	if _, err := issuer.Certificate(modern); !errors.Is(err, kmipcert.ErrNoAuthority) {
		t.Errorf("without a CA: %v", err)
	}
	authority := must(kmipcert.NewAuthority(now))
	stored = &fsm.KMIPAuthority{Current: *must(authority.Seal(plain{}))}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(kmipcert.Bundle(stored)))
	verify := func(c *x509.Certificate, host string, usage x509.ExtKeyUsage) error {
		_, err := c.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}

	client := &fsm.KMIPClient{Account: account, Name: "kms.example.com"}
	issued, _ := pem.Decode([]byte(must(authority.IssueClient(client, &fsm.KMIPCertificate{
		PublicKey: must(x509.MarshalPKIXPublicKey(ecKey(elliptic.P256()).Public())), Issued: now.UnixMilli(), Expires: now.Add(time.Hour).UnixMilli(),
	}))))
	cert := must(x509.ParseCertificate(issued.Bytes))
	if err := verify(cert, "", x509.ExtKeyUsageClientAuth); err != nil || !cert.NotAfter.Equal(now.Add(time.Hour)) {
		t.Errorf("the client's certificate is valid until %v: %v", cert.NotAfter, err)
	}
	if verify(cert, "", x509.ExtKeyUsageServerAuth) == nil || cert.IsCA || slices.Contains(append(cert.DNSNames, cert.Subject.CommonName), client.Name) {
		t.Error("a client's certificate could pass for the server's")
	}

	old := must(issuer.Certificate(hello(tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA))).Leaf
	if err := verify(old, "192.0.2.1", x509.ExtKeyUsageServerAuth); err != nil || old.PublicKeyAlgorithm != x509.RSA {
		t.Errorf("a client without ECDSA gets a key of type %v: %v", old.PublicKeyAlgorithm, err)
	}
	for range 3 {
		got := must(issuer.Certificate(modern))
		if err := verify(got.Leaf, "kms.example.com", x509.ExtKeyUsageServerAuth); err != nil || got.Leaf.PublicKeyAlgorithm != x509.ECDSA {
			t.Errorf("in %d, the key has the type %v: %v", now.Year(), got.Leaf.PublicKeyAlgorithm, err)
		}
		if got != must(issuer.Certificate(modern)) {
			t.Error("each handshake gets a new certificate")
		}
		now = now.AddDate(14, 0, 0)
	}
}
