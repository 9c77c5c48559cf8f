package testkit

import (
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
)

// WriteServerCertificate writes a server certificate issued by a new CA, and returns the files of the CA, the
// certificate and its key.
func WriteServerCertificate(t *testing.T, dir string, moreNames ...string) (caFile, certFile, keyFile string) {
	t.Helper()
	ca, err := apitls.NewAuthority("00000000-0000-4000-8000-000000000000", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(apitls.Hosts{Names: append([]string{"localhost"}, moreNames...), IPs: []netip.Addr{netip.MustParseAddr("127.0.0.1")}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	caFile, certFile, keyFile = filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	for path, block := range map[string]*pem.Block{
		caFile:   {Type: "CERTIFICATE", Bytes: ca.Certificate()},
		certFile: {Type: "CERTIFICATE", Bytes: pair.Certificate[0]},
		keyFile:  {Type: "PRIVATE KEY", Bytes: key},
	} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return caFile, certFile, keyFile
}
