// The tests choose the system's CAs, with x509.SetFallbackRoots.
//go:debug x509usefallbackroots=1

package webidentity

import (
	"crypto/ed25519"
	"crypto/fips140"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"
)

// publicChain is the chain of a server whose root CA is the system's only one.
var publicChain = sync.OnceValue(func() (chain []*x509.Certificate) {
	var issuer *x509.Certificate
	var issuerKey ed25519.PrivateKey
	for _, name := range []string{"root.example", "intermediate.example", "issuer.example"} {
		public, key, _ := ed25519.GenerateKey(rand.Reader)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour),
			IsCA: len(chain) < 2, BasicConstraintsValid: true,
		}
		if issuer == nil {
			issuer, issuerKey = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, issuerKey)
		if err == nil {
			issuer, err = x509.ParseCertificate(der)
		}
		if err != nil {
			panic(err)
		}
		issuerKey = key
		chain = slices.Insert(chain, 0, issuer)
	}
	roots := x509.NewCertPool()
	roots.AddCert(chain[2])
	x509.SetFallbackRoots(roots)
	return chain[:2]
})

func TestSystemCAsNeedNoThumbprint(t *testing.T) {
	t.Parallel()
	sent := publicChain()
	if pinned, err := verifyServer(sent, "issuer.example", nil, time.Now()); pinned || err != nil {
		t.Errorf("got %v, %v", pinned, err)
	}
	if _, err := verifyServer(sent, "other.example", nil, time.Now()); err == nil {
		t.Error("another host's certificate is accepted")
	}
	if _, err := verifyServer(sent, "issuer.example", nil, sent[0].NotAfter.Add(time.Second)); err == nil {
		t.Error("an expired certificate is accepted")
	}
}

func TestThumbprintsFailWhereSHA1IsForbidden(t *testing.T) {
	t.Parallel()
	if !fips140.Enforced() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{"GODEBUG=fips140=only"}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	} else if hasThumbprint(&x509.Certificate{}, []string{""}) {
		t.Error("the thumbprint matches")
	}
}
