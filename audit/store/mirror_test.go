package store_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/volume"
)

func openMirror(t testing.TB, cfg store.Config) *store.Mirror {
	t.Helper()
	if cfg.Room == nil { // a copy accepts nothing on a machine whose disk is nearly full
		cfg.Room = quiet(cfg.Dir, false).Room
	}
	m, err := store.OpenMirror(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// lines returns the lines of a log, each with its newline.
func lines(t testing.TB, dir string) [][]byte {
	t.Helper()
	all := bytes.SplitAfter(content(t, dir), []byte("\n"))
	return all[:len(all)-1]
}

func mirrorLines(t testing.TB, m *store.Mirror, lines ...[]byte) {
	t.Helper()
	if err := m.Append(t.Context(), slices.Concat(lines...)); err != nil {
		t.Fatal(err)
	}
}

// A copy has the same lines from its start, in its own files, and continues after a restart. Verify
// accepts it.
func TestMirror(t *testing.T) {
	t.Parallel()
	for _, from := range []int{0, 5} {
		of, dir := newLog(t, 12, twoAFile), filepath.Join(t.TempDir(), "nodes", "a")
		all := lines(t, of)
		m := openMirror(t, quiet(dir, false))
		mirrorLines(t, m, all[from:7]...)
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		m = openMirror(t, quiet(dir, false))
		for _, line := range all[7:] {
			mirrorLines(t, m, line)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		if got := content(t, dir); !bytes.Equal(got, slices.Concat(all[from:]...)) {
			t.Errorf("from %d: the copy holds something else", from)
		}
		sum, want := verify(t, dir, 12), verify(t, of, 12)
		if sum.First != uint64(from+1) || sum.Head != want.Head || len(files(t, dir)) < 3 {
			t.Errorf("from %d: Verify: %+v, want the end of %+v", from, sum, want)
		}
		wantRead(t, store.NewReader(dir, 6), numbered(6, 12))
	}
}

// A crash tears the first line of a copy. The copy begins again, at any record.
func TestMirrorWithTornFirstLine(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 6, 0))
	for _, first := range []int{0, 3} {
		for _, left := range [][]byte{nil, all[first][:100], slices.Concat(make([]byte, 100), all[first][100:])} {
			dir := t.TempDir()
			m := openMirror(t, quiet(dir, false))
			mirrorLines(t, m, all[first])
			if err := errors.Join(m.Close(), os.WriteFile(files(t, dir)[0], left, 0o600)); err != nil {
				t.Fatal(err)
			}
			mirrorLines(t, openMirror(t, quiet(dir, false)), all[4:]...)
			if sum := verify(t, dir, 6); sum.First != 5 {
				t.Errorf("%d bytes left of record %d: the copy begins at %d, want 5", len(left), first+1, sum.First)
			}
		}
	}
}

// A copy's files are named after the time of their records, which determines their age.
func TestMirrorFilesHaveTheAgeOfTheirRecords(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mirrorLines(t, openMirror(t, quiet(dir, false)), lines(t, newLog(t, 1, 0))...)
	if name := filepath.Base(files(t, dir)[0]); name != "audit-00000000000000000001-20240501T120000Z.jsonl" {
		t.Errorf("the file is called %s", name)
	}
}

// Nothing gets into a copy that does not follow its last line.
func TestMirrorRefusesOtherLines(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	all := lines(t, newLog(t, 5, 0))
	m := openMirror(t, quiet(dir, false))
	mirrorLines(t, m, all[1])
	for name, wrong := range map[string][]byte{
		"the same again":  all[1],
		"one left out":    all[3],
		"the last is cut": slices.Concat(all[2], all[3][:100]),
		"changed":         slices.Concat(bytes.Replace(all[2], []byte("Decrypt"), []byte("Encrypt"), 1), all[3]),
		"no record":       []byte("{}\n"),
	} {
		if err := m.Append(t.Context(), wrong); !errors.Is(err, store.ErrOtherLog) {
			t.Errorf("%s: %v", name, err)
		}
	}
	mirrorLines(t, m, all[2:]...)
	verify(t, dir, 5)
}

// While disk space is low, a copy accepts nothing and deletes what it can.
func TestMirrorMakesRoom(t *testing.T) {
	t.Parallel()
	onSmallAndLargeVolumes(t, testMirrorMakesRoom)
}

func testMirrorMakesRoom(t *testing.T, room func(free uint64) volume.Room) {
	dir, all := t.TempDir(), lines(t, newLog(t, 12, 0))
	count := func() int {
		plain, packed, _ := names(t, dir)
		return len(plain) + len(packed)
	}
	synctest.Test(t, func(t *testing.T) {
		cfg := quiet(dir, false)
		cfg.SetRoom(func() volume.Room { return room(uint64(16 - count())) })
		m := openMirror(t, cfg)
		for _, line := range all {
			if err := m.Append(t.Context(), line); err != nil {
				if !errors.Is(err, store.ErrNoSpace) || count() != 6 {
					t.Errorf("with %d files: %v", count(), err)
				}
				break
			}
		}
		<-time.After(oneLook)
		synctest.Wait()
		if n := count(); n != 5 {
			t.Errorf("%d files are left, want 5", n)
		}
		if _, err := store.Verify(dir); err != nil {
			t.Error(err)
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
}

// Lines that a log has lost are moved out of its copy, from any line onward, even across a crash.
func TestSplitMirror(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 12, 0))
	for _, first := range []int{1, 3, 8, 9, 12} {
		nodes := t.TempDir()
		dir, aside := filepath.Join(nodes, "a"), filepath.Join(nodes, "b")
		m := openMirror(t, quiet(dir, false))
		for _, line := range all[2:] {
			mirrorLines(t, m, line)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(filepath.Join(nodes, ".b"), 0o700); err != nil { // of a process that was killed
			t.Fatal(err)
		}
		for range 2 {
			if err := store.SplitMirror(t.Context(), dir, uint64(first), aside); err != nil {
				t.Fatalf("from %d: %v", first, err)
			}
			if got := content(t, aside); !bytes.Equal(got, slices.Concat(all[max(first-1, 2):]...)) {
				t.Errorf("from %d: the lines were not kept", first)
			}
			verify(t, aside, 12)
			if first <= 3 {
				continue
			}
			if got := content(t, dir); !bytes.Equal(got, slices.Concat(all[2:first-1]...)) {
				t.Errorf("from %d: the copy has other lines", first)
			}
		}
		m = openMirror(t, quiet(dir, false))
		mirrorLines(t, m, all[max(first-1, 2):]...)
		verify(t, dir, 12)
	}
}

// The lost lines may have been fetched from another node, which had fewer or more of them.
func TestSplitCompletesExistingCopy(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 9, 0))
	for _, saved := range []struct{ first, last int }{{4, 3}, {4, 5}, {6, 7}, {7, 9}} {
		dir := blockCopy(t, int64(len(block(all[:2]...).Bytes())*5/2), all[:8]...)
		aside := dir + ".lost"
		m := openMirror(t, store.Config{Dir: aside})
		for _, line := range all[saved.first-1 : saved.last] {
			mirrorLines(t, m, line)
		}
		closeMirror(t, m)
		for range 2 {
			if err := store.SplitMirror(t.Context(), dir, 4, aside); err != nil {
				t.Fatalf("%v: %v", saved, err)
			}
			verify(t, dir, 3)
			if sum := verify(t, aside, max(8, saved.last)); sum.First != 4 {
				t.Errorf("%v: the lost lines start at %d", saved, sum.First)
			}
		}
	}
}
