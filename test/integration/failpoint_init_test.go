//go:build failpoint

package integration_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// The remedies that error messages suggest.
const (
	noNode    = "contains no node: run kmsd join to join an existing cluster, or kmsd init to create a new one"
	initAgain = "remove the directory and run kmsd init again"
	removeIt  = "delete the directory and run kmsd init again"
	joinAgain = "join again, with the same directory"
)

// ofInit kills "kmsd init" at each failpoint hit. A server starts only if the credentials were
// printed.
func (c *crashes) ofInit(t *testing.T) {
	f, tr := newDeployment(t), newTrace(t)
	m := f.newMember()
	m.env = []string{tr.env()}
	f.ok(m.run("init"))
	each(t, c.sample(t, tr.hits(t)), func(t *testing.T, at hit) {
		f := newDeployment(t)
		m := f.newMember()
		m.env = []string{at.kill(), fastElections}
		r := m.run("init", "--json")
		m.env = []string{fastElections}
		f.checkKilled(r, at)
		c.add(at)
		if told := json.Valid([]byte(r.stdout)); told {
			f.readInit(result{stdout: r.stdout})
		}
		if m.starts(noNode, initAgain) {
			create(t, f.kms(m)) // with the credentials that were printed
			m.checkLeftovers()
			return
		}
		r = m.run("init", "--json")
		if r.code != 0 && strings.Contains(r.stderr, removeIt) {
			must(t, "removing the directory", 0, os.RemoveAll(m.data))
			f.ok(m.run("init", "--json"))
			return // the new cluster shares only the seal with the first attempt
		}
		f.readInit(r)
		m.launch()
		m.awaitReady()
		create(t, f.kms(m))
		m.checkLeftovers()
	})
}
