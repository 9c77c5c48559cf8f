package raftstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestBackgroundErrorNeedsNoFurtherWrite(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "raft.db")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b, err := openBolt(path)
	if err != nil {
		t.Fatal(err)
	}
	db := &DB{bolt: b}
	if err := errors.Join(b.StoreLogs([]*raft.Log{{Index: 1, Term: 1}}), b.store.Close(), db.BackgroundError()); err != nil {
		t.Fatal(err)
	}
	if b.updateDigest(); db.BackgroundError() == nil {
		t.Error("the failed write is not reported")
	}
}
