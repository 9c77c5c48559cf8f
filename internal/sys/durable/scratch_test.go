package durable_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// syncs reports whether Sync syncs the directory, which fails once it is closed.
func syncs(t *testing.T, dir string) bool {
	t.Helper()
	if err := os.MkdirAll(dir, durable.DirMode); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return durable.Sync(f) != nil
}

func TestOnlyScratchIsNotSynced(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	dir, remove, err := durable.Scratch(parent, "scratch-")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{
		dir:                                false,
		filepath.Join(dir, "a", "b"):       false,
		parent:                             true,
		dir + "0":                          true,
		dir + "/../real":                   true,
		filepath.Join(parent, "scratch-1"): true,
	} {
		if got := syncs(t, path); got != want {
			t.Errorf("%s is synced: %t, want %t", path, got, want)
		}
	}
	if err := remove(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("after the removal: %v, want no directory", err)
	}
	if !syncs(t, dir) {
		t.Error("a later directory with the same name is not synced")
	}
}
