//go:build failpoint

package integration_test

import (
	"crypto/x509"
	"testing"
	"time"
)

// TestOnlyClockWasAhead lets a single node create its CAs while its clock is two months ahead, corrects
// the clock, and applies the remedy of docs/operate/troubleshooting.md.
func TestOnlyClockWasAhead(t *testing.T) {
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	m.enableFaults()
	key, _ := create(t, f.kms(m))
	f.ok(m.admin("kmip", "client", "create", "db", "--key", key, "--region", f.region, "--server", "kms.example", "--out", t.TempDir(),
		"--endpoint", "https://"+m.api, "--ca-bundle", f.root.APICAFile))

	m.setFault("clock", "1 1440h")
	poll(t, pollInterval, "a CA from the future", func() bool {
		m.replaceCA()
		return isFuture(m.bundle()[0])
	})
	m.replaceCA("kmip")
	f.rotateRoot()
	m.setFault("clock", "1 0s")
	must(t, "stopping "+m.name, 0, m.Stop())
	m.launch()
	m.awaitUnready("kmsd rotate-ca")
	if !isFuture(m.bundle("kmip")[0]) {
		t.Error("the KMIP CA is valid although it was created in the future")
	}

	m.replaceCA()
	f.trusted.AddCert(m.bundle()[0])
	m.awaitReady()
	create(t, f.kms(m))
	m.replaceCA("kmip")
	if isFuture(m.bundle("kmip")[0]) {
		t.Error("the new KMIP CA is not yet valid")
	}
	joiner := f.newMember()
	poll(t, pollInterval, "a join, once the cluster CA is replaced", func() bool { return joiner.run("join", "--token", f.token(), m.cluster).code == 0 })
	f.members = f.members[:1]
}

// replaceCA runs both steps of "kmsd rotate-ca", or of the same command in a group.
func (m *member) replaceCA(group ...string) {
	m.f.t.Helper()
	m.f.ok(m.local(append(group, "rotate-ca")...))
	m.f.ok(m.local(append(group, "rotate-ca", "--finish", "--yes")...))
}

func isFuture(cert *x509.Certificate) bool { return cert.NotBefore.After(time.Now()) }
