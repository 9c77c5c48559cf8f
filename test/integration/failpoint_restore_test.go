//go:build failpoint

package integration_test

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// reloadCA makes clients of the deployment trust the API CA that its first node has, or will have
// once a recovery is finished.
func (f *deployment) reloadCA() {
	f.t.Helper()
	f.trusted = x509.NewCertPool() // the old pool may be shared with another deployment
	for _, name := range []string{"api-ca.pem", "recovery/api-ca.pem"} {
		if ca, err := os.ReadFile(filepath.Join(f.members[0].data, name)); err == nil {
			f.trusted.AppendCertsFromPEM(ca)
		}
	}
}

// ofRestore kills "kmsd init --from-backup" at each failpoint hit. The server either has the
// backup's keys or refuses to start, in which case the restore can be repeated.
func (c *crashes) ofRestore(t *testing.T) {
	old := startFast(t)
	keys := old.members[0].make(nil)
	path, _ := old.backup(old.members[0], "backup")
	old.end()
	restore := []string{"init", "--from-backup", path, "--recovery-identity", old.identity()}
	prepare := func(t *testing.T, env string) (*deployment, *member) {
		f := newDeployment(t)
		f.region, f.root = old.region, old.root
		m := f.newMember()
		m.env = []string{env, fastElections}
		return f, m
	}
	f, m := prepare(t, "")
	tr := newTrace(t)
	m.env = []string{tr.env()}
	f.ok(m.run(restore...))
	each(t, c.sample(t, tr.hits(t)), func(t *testing.T, at hit) {
		f, m := prepare(t, at.kill())
		f.checkKilled(m.run(restore...), at)
		c.add(at)
		m.env = []string{fastElections}
		f.reloadCA()
		if !m.starts(noNode, initAgain) {
			if r := m.run(restore...); r.code != 0 {
				if !strings.Contains(r.stderr, removeIt) {
					t.Errorf("the refusal does not say what to do: %s", r.stderr)
				}
				must(t, "removing the directory", 0, os.RemoveAll(m.data))
				f.ok(m.run(restore...))
			}
			f.reloadCA()
			m.launch()
			m.awaitReady()
		}
		m.checkKeys(keys)
		m.checkLeftovers()
	})
}

// ofRecover kills "kmsd recover" at a third of its failpoint hits. Package cluster tests every step
// of the replacement. The node that starts afterward is the old or the new one, and has all keys.
func (c *crashes) ofRecover(t *testing.T) {
	tm := &template{deployment: startFast(t)}
	keys := tm.members[0].make(nil)
	tm.end()
	m, tr := tm.clone(t).members[0], newTrace(t)
	m.env = []string{tr.env()}
	m.f.ok(m.run("recover", "--yes"))
	var some []hit
	for i, at := range tr.hits(t) {
		if i%3 == 0 && at.point() != "command applied" { // it only reads then
			some = append(some, at)
		}
	}
	each(t, c.sample(t, some), func(t *testing.T, at hit) {
		f := tm.clone(t)
		m := f.members[0]
		m.env = []string{at.kill()}
		f.checkKilled(m.run("recover", "--yes"), at)
		c.add(at)
		m.env = []string{fastElections}
		f.reloadCA()
		m.launch()
		m.awaitReady()
		m.checkKeys(keys)
		m.checkLeftovers()
		for _, name := range []string{"recovery", "recovery.tmp", "before-recovery.tmp"} {
			if left := m.files(name); len(left) > 0 {
				t.Errorf("left over: %q", left)
			}
		}
	})
}
