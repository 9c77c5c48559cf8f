package search_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
)

// Whatever has happened to the index, a node finds every event and writes the files again.
func TestDamagedIndex(t *testing.T) {
	t.Parallel()
	replaceDir := func(dir string) error { return errors.Join(os.RemoveAll(dir), os.WriteFile(dir, []byte("x"), 0o600)) }
	for name, damage := range map[string]func(file string) error{
		"truncated":            func(file string) error { return os.Truncate(file, 2000) },
		"empty":                func(file string) error { return os.Truncate(file, 0) },
		"garbage":              func(file string) error { return os.WriteFile(file, slices.Repeat([]byte("garbage"), 100_000), 0o600) },
		"directory for a file": func(file string) error { return errors.Join(os.Remove(file), os.Mkdir(file, 0o700)) },
		"file for a log's":     func(file string) error { return replaceDir(filepath.Dir(file)) },
		"file for the index":   func(file string) error { return replaceDir(filepath.Dir(filepath.Dir(file))) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &world{t: t, rand: rand.New(rand.NewPCG(1, 0)), dir: t.TempDir(), logs: []string{"a"}, last: map[string]uint64{}}
			w.grow(100)
			dir := filepath.Join(w.dir, "a", search.IndexDir)
			open := func() *search.Index {
				x := search.NewIndex(dir, slog.New(slog.DiscardHandler))
				x.SetBlockLines(1)
				follow(t, x, w)
				return x
			}
			open()
			files, _ := filepath.Glob(filepath.Join(dir, "a", "*.idx"))
			if len(files) != 1 {
				t.Fatalf("the index has the files %q", files)
			}
			if err := damage(files[0]); err != nil {
				t.Fatal(err)
			}
			if _, err := search.OpenFolder(t.Context(), filepath.Dir(dir), slog.New(slog.DiscardHandler)); err != nil {
				t.Error(err)
			}
			q := search.Query{Limit: 200, Conditions: []search.Condition{{Attribute: search.Account, Values: []string{"a1"}}}}
			if got, want := ask(t, open(), q, func() {}), w.want(&q, began+1000); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			if info, err := os.Stat(files[0]); err != nil || !info.Mode().IsRegular() || info.Size() < 500_000 {
				t.Errorf("the file was not written again: %v, %v", info, err)
			}
		})
	}
}

func TestHoles(t *testing.T) {
	t.Parallel()
	part := func(name string, first, last uint64) search.Log {
		dir, text := t.TempDir(), ""
		for seq := first; seq <= last; seq++ {
			text += (&entry{seq: seq, time: began + int64(seq)}).line() + "\n"
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("audit-%020d-20261201T000000Z.jsonl", first)), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return search.Log{Name: name, Dir: dir, Head: func() uint64 { return last }}
	}
	got := search.Gaps([]search.Log{part("a", 5, 6), part("a.past-5", 1, 4), part("b", 9, 9), part("b.past-9", 3, 5)})
	want := []search.Gap{{Node: "b", First: 1, Records: 2, To: began + 3}, {Node: "b", First: 6, Records: 3, From: began + 5, To: began + 9}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// A search warns once about lines that are missing within a log, but not about expired ones.
func TestSearchWarnsOfMissingLines(t *testing.T) {
	t.Parallel()
	for file, want := range []int{0, 1} {
		w := &world{t: t, rand: rand.New(rand.NewPCG(1, 0)), dir: t.TempDir(), logs: []string{"a"}, last: map[string]uint64{}}
		for range 3 {
			w.grow(20)
		}
		var logged strings.Builder
		x := search.NewIndex("", slog.New(slog.NewTextHandler(&logged, nil)))
		follow(t, x, w)
		files, _ := filepath.Glob(filepath.Join(w.dir, "a", "audit-*"))
		if err := os.Remove(files[file]); err != nil {
			t.Fatal(err)
		}
		found := ask(t, x, search.Query{Limit: 10}, func() {})
		if got := strings.Count(logged.String(), "missing or damaged"); got != want || len(found) != 40 {
			t.Errorf("without file %d: %d events and %d warnings, want 40 and %d:\n%s", file, len(found), got, want, &logged)
		}
	}
}

func TestOpenFolderReportsUnreadableFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "audit-00000000000000000001-20240501T120000Z.jsonl")
	if err := os.Mkdir(path, 0o700); err != nil { // even root cannot read it
		t.Fatal(err)
	}
	if _, err := search.OpenFolder(t.Context(), dir, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error that names the file", err)
	}
}
