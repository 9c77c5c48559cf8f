//go:build upgrade || keep || bulk

package integration_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// release builds the program of a commit, from the repository's history.
func release(t *testing.T, commit string, flags ...string) (program string) {
	t.Helper()
	program = filepath.Join(t.TempDir(), "kmsd")
	args := slices.Concat([]string{"build", "-buildvcs=false", "-ldflags=-w"}, flags, []string{"-o", program, "./cmd/kmsd"})
	printed(t, sources(t, commit), "go", args...)
	return program
}

// sources returns a directory with the sources of a commit. It stays, because Go's cache of
// builds knows packages by their directory.
func sources(t *testing.T, commit string) string {
	t.Helper()
	top := strings.TrimSpace(printed(t, ".", "git", "rev-parse", "--show-toplevel"))
	commit = strings.TrimSpace(printed(t, top, "git", "rev-parse", "--verify", commit+"^{commit}"))
	cache, err := os.UserCacheDir()
	must(t, "finding the cache", cache, err)
	cache = filepath.Join(cache, "kmsd-releases")
	must(t, "making the cache", 0, os.MkdirAll(cache, 0o700))
	dir := filepath.Join(cache, commit)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	fresh, err := os.MkdirTemp(cache, "new-")
	must(t, "making a directory", fresh, err)
	archive := filepath.Join(t.TempDir(), "source.tar")
	printed(t, top, "git", "archive", "--output", archive, commit)
	printed(t, fresh, "tar", "--extract", "--file", archive)
	if err := os.Rename(fresh, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	return dir
}

// printed runs a program in a directory and returns what it prints.
func printed(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, &complaint)
	}
	return string(out)
}
