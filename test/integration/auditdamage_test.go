package integration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestDamagedAuditFile restarts a member with a damaged audit line. The other members' copies stay intact.
func TestDamagedAuditFile(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	m, peer := f.leader(), f.followers(f.leader())[0]
	tr := f.startTraffic()
	tr.awaitMore(10)
	tr.end()
	m.crash()
	dir := filepath.Join(m.data, "audit")
	paths, err := filepath.Glob(filepath.Join(dir, "audit-*.jsonl"))
	must(t, "listing the log", paths, err)
	text, err := os.ReadFile(paths[0])
	must(t, "reading the log", 0, err)
	text[3] ^= 1
	must(t, "damaging the log", 0, os.WriteFile(paths[0], text, 0o600))
	m.launch()
	m.awaitReady()
	m.awaitWarnings(filepath.Base(paths[0]))
	tr.checkMember(m)
	if r := m.admin("audit", "verify", dir); !strings.Contains(r.stderr, "audit log broken") {
		t.Errorf("audit verify: %+v", r)
	}
	f.ok(peer.admin("audit", "verify", filepath.Join(peer.data, "audit", "nodes", m.id)))
}
