package pod

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRemovedNodeKeepsItsStateUntilItIsContained(t *testing.T) {
	v := newNamespace(t).pods[0].volume
	for _, dir := range []string{"raft.forgotten", "seal", "audit"} {
		check(t, os.MkdirAll(filepath.Join(v.data, dir), 0o700))
	}
	check(t, os.WriteFile(filepath.Join(v.data, "REMOVED"), nil, 0o600))
	left := func() []string {
		files, err := filepath.Glob(v.removedDirs() + "/*")
		check(t, err)
		return files
	}
	for range 2 {
		check(t, v.tidy())
		if len(left()) != 4 {
			t.Fatalf("a start has left %v", left())
		}
	}

	// The process ends after the first step of keepOnlyAudit.
	removed := filepath.Dir(left()[0])
	check(t, os.RemoveAll(filepath.Join(removed, "raft.forgotten")))
	check(t, v.tidy())
	if got := left(); len(got) != 1 || filepath.Base(got[0]) != "audit" {
		t.Errorf("the next start has left %v, want the audit log", got)
	}
}

func TestStartDeletesTemporaryStates(t *testing.T) {
	p := newNamespace(t).pods[0]
	left := p.volume.path("kmsd-state-1")
	check(t, os.MkdirAll(filepath.Join(left, "raft"), 0o700))
	lock, err := p.Prepare(t.Context())
	check(t, err)
	check(t, lock.Release())
	if _, err := os.Stat(left); !os.IsNotExist(err) {
		t.Errorf("the copy is still there: %v", err)
	}
}
