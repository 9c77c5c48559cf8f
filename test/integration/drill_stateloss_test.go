//go:build drill

package integration_test

import (
	"os"
	"path/filepath"
	"testing"
)

// loseJournal deletes the newest log entries of a member that was killed.
func (m *member) loseJournal() {
	m.f.t.Helper()
	must(m.f.t, "deleting the journal", 0, os.Remove(filepath.Join(m.data, "raft", "raft.journal")))
}

// A rolling restart continues as soon as a resynced node is ready, so it must vote by then.
func TestDrillResyncedNodeVotesWhenReady(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	leader := f.leader()
	damaged := f.followers(leader)[0]
	ledger := leader.write(2)
	f.checkDigests()
	damaged.crash()
	damaged.loseJournal()
	startAll(damaged)
	leader.crash()
	f.wantRecovered(ledger, damaged.write(1))
}

// An operator deletes the marker of a node that has set its Raft files aside.
func TestDrillFilesSetAsideOutliveTheirMarker(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	damaged := f.members[2]
	ledger := damaged.write(2)
	f.crashAll()
	damaged.loseJournal()
	hasCopy := func(m *member) bool { return len(m.files("raft.forgotten*/raft.db")) > 0 }
	supervise("the files to be set aside", hasCopy, damaged)
	damaged.crash()
	must(t, "deleting the marker", 0, os.Remove(filepath.Join(damaged.data, "forgotten.json")))

	supervise("the node to run", func(m *member) bool { _, ok := m.tryStatus(); return ok }, damaged)
	if !hasCopy(damaged) {
		t.Fatal("the node has deleted the files that it had set aside")
	}
	startAll(f.members...)
	f.wantLedger(ledger)
	if hasCopy(damaged) { // it may go once the cluster's history is known to contain it
		damaged.wantReported("raft.forgotten")
	}
	f.wantRecovered(ledger)
}
