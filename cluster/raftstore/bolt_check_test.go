package raftstore_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
)

// TestDamagedFile checks that a corrupt file is distinguished from one that cannot be opened, and
// does not crash the process.
func TestDamagedFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	db := open(t, dir)
	for i := range uint64(100) {
		if err := db.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 1000)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.SetUint64([]byte("CurrentTerm"), 1); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	const head = 2 // bbolt's meta pages
	page := os.Getpagesize()
	for name, text := range map[string][]byte{
		"no database":   bytes.Repeat([]byte("x"), len(whole)),
		"cut":           whole[:head*page+100],
		"zeros":         append(bytes.Clone(whole[:head*page]), make([]byte, len(whole)-head*page)...),
		"another order": append(bytes.Clone(whole[:head*page]), append(bytes.Clone(whole[(head+1)*page:]), whole[head*page:(head+1)*page]...)...),
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "raft.db"), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if db, err := raftstore.Open(dir); !errors.Is(err, raftstore.ErrDamaged) {
			t.Errorf("%s: Open = %v, %v; want ErrDamaged", name, db, err)
		}
	}
}

// A power failure can tear bbolt's first write, so a new file is not written under its final name. A
// second link to an empty raft.db shows whether it was.
func TestNewFileIsNotWrittenInPlace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path, link := filepath.Join(dir, "raft.db"), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Link(path, link)); err != nil {
		t.Fatal(err)
	}
	if err := open(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(link); err != nil || len(text) > 0 {
		t.Errorf("%d bytes were written in place, error %v", len(text), err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v, error %v; want only raft.db", files, err)
	}
}
