package integration_test

import (
	"crypto/x509"
	"encoding/pem"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// bundle returns the certificates that "kmsd ca" prints, or the same command in a group.
func (m *member) bundle(group ...string) (certs []*x509.Certificate) {
	m.f.t.Helper()
	r := m.local(append(group, "ca")...)
	m.f.ok(r)
	for block, rest := pem.Decode([]byte(r.stdout)); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		must(m.f.t, "reading the API CA", cert, err)
		certs = append(certs, cert)
	}
	return certs
}

// trusts reports whether a client that trusts only cert can call the member.
func (m *member) trusts(cert *x509.Certificate) bool {
	m.f.t.Helper()
	was := m.f.trusted
	defer func() { m.f.trusted = was }()
	m.f.trusted = x509.NewCertPool()
	m.f.trusted.AddCert(cert)
	_, err := m.f.kms(m, once).ListKeys(m.f.t.Context(), &kms.ListKeysInput{})
	return err == nil
}

// TestRotateCA replaces the API CA. Clients that trust the bundle that "kmsd ca" prints during the
// rotation can connect both before and after.
func TestRotateCA(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	f.ok(m.local("rotate-ca"))
	both := m.bundle()
	if len(both) != 2 || both[0].Equal(both[1]) {
		t.Fatalf("between the two runs there are %d certificates", len(both))
	}
	f.trusted = x509.NewCertPool()
	for _, cert := range both {
		f.trusted.AddCert(cert)
	}
	client := f.kms(m)
	create(t, client)
	if m.trusts(both[1]) {
		t.Error("the next API CA is in use before the operator has said so")
	}
	f.ok(m.local("rotate-ca", "--finish", "--yes"))
	poll(t, pollInterval, "a certificate of the next API CA", func() bool { return m.trusts(both[1]) })
	if m.trusts(both[0]) {
		t.Error("the old API CA is still in use")
	}
	create(t, f.kms(m))
	if left := m.bundle(); len(left) != 1 || !left[0].Equal(both[1]) {
		t.Errorf("afterwards there are %d certificates, want the next one alone", len(left))
	}
}
