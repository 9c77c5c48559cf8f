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
	nothingThere = "contains no node: run kmsd join to join an existing cluster, or kmsd init to create a new one"
	initAgain    = "remove the directory and run kmsd init again"
	removeIt     = "delete the directory and run kmsd init again"
	joinAgain    = "join again, with the same directory"
)

// ofInit kills "kmsd init" at each failpoint hit. A server starts only if the credentials were
// printed.
func (c *crashes) ofInit(t *testing.T) {
	f, tr := newFleet(t), newTrace(t)
	m := f.newMember()
	m.env = []string{tr.env()}
	f.ok(m.run("init"))
	each(t, c.sample(t, tr.moments(t)), func(t *testing.T, at moment) {
		f := newFleet(t)
		m := f.newMember()
		m.env = []string{at.kill(), hasty}
		r := m.run("init", "--json")
		m.env = []string{hasty}
		f.dies(r, at)
		c.add(at)
		if told := json.Valid([]byte(r.stdout)); told {
			f.founded(result{stdout: r.stdout})
		}
		if m.starts(nothingThere, initAgain) {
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
		f.founded(r)
		m.launch()
		m.awaitReady()
		create(t, f.kms(m))
		m.checkLeftovers()
	})
}
