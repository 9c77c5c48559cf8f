//go:build failpoint

package integration_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// changed creates a node whose seal was just changed, and which has not started since.
func changed(t *testing.T) *member {
	f := newDeployment(t)
	m := f.newMember()
	m.env = []string{fastElections}
	f.readInit(m.run("init", "--json"))
	to := "file:" + filepath.Join(m.dir, "keys", "new.key")
	f.ok(m.run("seal", "change", "--to", to))
	m.env = append(m.env, "KMSD_SEAL="+to)
	return m
}

// ofNewSeal kills a server while it is discarding its previous seal.
func (c *crashes) ofNewSeal(t *testing.T) {
	m, tr := changed(t), newTrace(t)
	m.env = append(m.env, tr.env())
	m.launch()
	m.awaitReady()
	must(t, "stopping the node", 0, m.Stop())
	ofFormerSeal := slices.DeleteFunc(tr.hits(t), func(at hit) bool { return !strings.Contains(string(at), ".former") })
	if len(ofFormerSeal) == 0 {
		t.Fatal("no hit concerns the former seal")
	}
	each(t, c.sample(t, ofFormerSeal), func(t *testing.T, at hit) {
		m := changed(t)
		normal := m.env
		m.env = append(slices.Clone(normal), at.kill())
		m.launch()
		m.awaitKill(at)
		c.add(at)
		m.env = normal
		m.launch()
		m.awaitReady()
		m.checkLeftovers()
	})
}

// ofSealChange kills "kmsd seal change" at each failpoint hit. The node starts with the seal that
// its configuration still names, and the change can be repeated.
func (c *crashes) ofSealChange(t *testing.T) {
	prepare := func(t *testing.T) (m *member, change []string) {
		f := newDeployment(t)
		m = f.newMember()
		m.env = []string{fastElections}
		f.readInit(m.run("init", "--json"))
		return m, []string{"seal", "change", "--to", "file:" + filepath.Join(m.dir, "keys", "new.key")}
	}
	m, change := prepare(t)
	tr := newTrace(t)
	m.env = []string{tr.env()}
	m.f.ok(m.run(change...))
	each(t, c.sample(t, tr.hits(t)), func(t *testing.T, at hit) {
		m, change := prepare(t)
		m.env = []string{at.kill()}
		m.f.checkKilled(m.run(change...), at)
		c.add(at)
		m.env = []string{fastElections}
		m.launch()
		m.awaitReady()
		m.f.ok(m.run(change...))
		must(t, "stopping the node", 0, m.Stop())
		m.env = append(m.env, "KMSD_SEAL="+change[3])
		m.launch()
		m.awaitReady()
		m.checkLeftovers()
		if former := m.files("seal/*.former"); len(former) > 0 {
			t.Errorf("left over: %q", former)
		}
	})
}
