package integration_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestRecover loses two of three nodes. The third is recovered as a single node with all
// acknowledged writes, and new nodes join it. The lost nodes then return as the old majority. They
// are not accepted as members, although the API CA is kept, and status warns on both sides.
func TestRecover(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	tr := f.startTraffic()
	tr.awaitMore(20)
	tr.end()
	f.checkDigests()
	survivor := f.followers(f.leader())[0]
	lost := f.followers(survivor)
	for _, m := range f.alive() {
		m.crash()
	}

	lost[0].launch()
	poll(t, pollInterval, "a lost node to listen", func() bool { _, ok := lost[0].tryStatus(); return ok })
	if r := survivor.run("recover", "--yes"); r.code != codeRefused || !strings.Contains(r.stderr, lost[0].id) {
		t.Fatalf("while another member lives: code %d, %s", r.code, r.stderr)
	}
	lost[0].crash()
	if r := survivor.run("recover"); r.code == 0 || !strings.Contains(r.stderr, lost[1].id) {
		t.Errorf("without an answer to its question: code %d, %s", r.code, r.stderr)
	}
	var made struct {
		ClusterID, NodeID string
		LostNodeIDs       []string
	}
	f.json(survivor.run("recover", "--yes", "--json", "--keep-api-ca"), &made)
	if made.ClusterID != f.root.ClusterID || made.NodeID == survivor.id || len(made.LostNodeIDs) != 2 {
		t.Errorf("recovered as %+v", made)
	}

	rebuilt := newDeployment(t)
	rebuilt.region, rebuilt.root = f.region, f.root
	first := *survivor
	first.f, first.id = rebuilt, made.NodeID
	rebuilt.members = []*member{&first}
	ca, err := os.ReadFile(f.root.APICAFile)
	must(t, "reading the API CA", ca, err)
	rebuilt.trusted.AppendCertsFromPEM(ca)
	first.launch()
	first.awaitReady()
	rebuilt.joinTwo()

	stolen := f.steal(lost[0]).PeerCredentials()
	for _, m := range lost {
		m.launch()
	}
	for _, m := range lost {
		m.awaitReady()
	}
	tr.f = rebuilt
	for _, m := range rebuilt.members {
		tr.checkMember(m)
		m.refuses("a lost node", stolen)
	}
	for _, m := range rebuilt.members {
		m.awaitWarnings("at "+lost[0].cluster+" is back after kmsd recover", "at "+lost[1].cluster+" is back after kmsd recover")
	}
	for _, m := range lost {
		m.awaitWarnings("at " + survivor.cluster + " was recovered into a new cluster, and keys made here are not in it")
	}
	if n := rebuilt.memberCount(); n != 3 {
		t.Errorf("the new cluster has %d members, want 3", n)
	}
	if _, err := os.Stat(filepath.Join(first.data, "before-recovery", "node.json")); err != nil {
		t.Errorf("the old node's files: %v", err)
	}
}

// awaitWarnings waits until kmsd status shows all of these texts.
func (m *member) awaitWarnings(texts ...string) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, "the warnings of "+m.name, func() bool {
		var s struct{ Warnings []string }
		answered := m.askSocket("/v1/status", &s)
		all := strings.Join(s.Warnings, "\n")
		return answered && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) })
	})
}
