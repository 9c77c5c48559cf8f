package admincmd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestSavedCertificates gives a node its certificate and key.
func TestSavedCertificates(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "a"}, DNSNames: []string{"a"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
	certificates, keys := testtext.Encodings(string(certificate)), testtext.Encodings(string(private))
	for name := range keys {
		c := config.TLS{Cert: testtext.WriteBytes(t, certificates[name]), Key: testtext.WriteBytes(t, keys[name])}
		if _, err := (config.Certificate{TLS: c}).Judge(time.Now()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := target.NewClient(&cli.Streams{Getenv: os.Getenv}, "", target.Server{Endpoint: []string{"https://a"}, CABundle: c.Cert}, 0); err != nil {
			t.Errorf("--ca-bundle, %s: %v", name, err)
		}
	}
	encrypted := pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: secret[1:]})
	for _, tt := range []struct {
		cert, key []byte
		want      string
	}{{certificate, encrypted, "decrypt it with openssl pkey"}, {der, private, "it is binary"}, {certificate, secret, "it is binary"}} {
		c := config.TLS{Cert: testtext.WriteBytes(t, tt.cert), Key: testtext.WriteBytes(t, tt.key)}
		if _, err := (config.Certificate{TLS: c}).Judge(time.Now()); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
	if _, err := target.NewClient(&cli.Streams{Getenv: os.Getenv}, "", target.Server{Endpoint: []string{"https://a"}, CABundle: testtext.WriteBytes(t, der)}, 0); err == nil || !strings.Contains(err.Error(), "it is binary") {
		t.Errorf("--ca-bundle, binary: %v", err)
	}
}
