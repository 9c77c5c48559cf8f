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
)

// mirrorBlocks appends lines in blocks of the given number of lines.
func mirrorBlocks(t testing.TB, m *store.Mirror, perBlock int, lines ...[]byte) {
	t.Helper()
	for part := range slices.Chunk(lines, perBlock) {
		if err := m.AppendBlock(t.Context(), block(part...)); err != nil {
			t.Fatal(err)
		}
	}
}

// blockCopy writes a closed copy with blocks of two lines, and returns its directory.
func blockCopy(t testing.TB, perFile int64, lines ...[]byte) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy")
	m := openMirror(t, store.Config{Dir: dir, MaxFileBytes: perFile})
	mirrorBlocks(t, m, 2, lines...)
	closeMirror(t, m)
	return dir
}

func closeMirror(t testing.TB, m *store.Mirror) {
	t.Helper()
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func blockFiles(t testing.TB, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "audit-*.jsonl.zst"))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

func wantBroken(t testing.TB, dir string, what any) {
	t.Helper()
	var broken *store.BreakError
	if _, err := store.Verify(dir); !errors.As(err, &broken) {
		t.Errorf("%v: Verify returns %v", what, err)
	}
}

// tendMirror opens a copy for long enough that it maintains its files.
func tendMirror(t *testing.T, cfg store.Config) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := openMirror(t, cfg)
		<-time.After(oneLook)
		synctest.Wait()
		closeMirror(t, m)
	})
}

// One copy can have files of all three formats. A Reader starts anywhere, and follows it as it grows.
func TestMixedCopy(t *testing.T) {
	t.Parallel()
	dir, all := t.TempDir(), lines(t, newLog(t, 20, 0))
	m := openMirror(t, quiet(dir, false))
	for _, line := range all[:8] {
		mirrorLines(t, m, line)
	}
	closeMirror(t, m)
	tendMirror(t, quiet(dir, true))
	following := store.NewReader(dir, 0)
	defer following.Close()
	wantRead(t, following, numbered(0, 8))
	for at := 8; at < 20; at += 3 {
		m = openMirror(t, quiet(dir, false))
		mirrorBlocks(t, m, 2, all[at:at+3]...)
		wantRead(t, following, numbered(at, at+3))
		closeMirror(t, m)
	}
	if plain, packed, _ := names(t, dir); len(plain) == 0 || len(packed) == 0 || len(blockFiles(t, dir)) < 2 {
		t.Errorf("the files are %q, %q and %q", plain, packed, blockFiles(t, dir))
	}
	verify(t, dir, 20)
	for after := range 20 {
		wantRead(t, store.NewReader(dir, uint64(after)), numbered(after, 20))
	}
}

// Verify reports a change to any byte of a file of blocks.
func TestChangedBlocksAreFound(t *testing.T) {
	t.Parallel()
	dir := blockCopy(t, 0, lines(t, newLog(t, 4, 0))...)
	path := blockFiles(t, dir)[0]
	good := read(t, path)
	for at := 0; at < len(good); at += 1 + at/112*4 { // every byte of the first header
		changed := bytes.Clone(good)
		changed[at] ^= 1 << (at % 8)
		write(t, path, changed)
		wantBroken(t, dir, at)
	}
}

// A power failure or a full disk can cut the last block anywhere, or leave zeros in it. The copy
// continues after the previous block, in whichever file that is, and keeps the rest aside.
func TestTornBlock(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 6, 0))
	last := block(all[2:4]...).Bytes()
	for _, perFile := range []int64{0, 1} {
		for _, left := range [][]byte{last[:1], last[:112], last[:len(last)-1], make([]byte, 500), slices.Concat(last[:200], make([]byte, len(last)-200))} {
			dir := blockCopy(t, perFile, all[:4]...)
			path := slices.Max(blockFiles(t, dir))
			write(t, path, append(bytes.TrimSuffix(read(t, path), last), left...))
			if bytes.HasPrefix(last, left) && verify(t, dir, 2).Torn != int64(len(left)) {
				t.Errorf("Verify does not report %d torn bytes", len(left))
			}
			wantRead(t, store.NewReader(dir, 0), numbered(0, 2))
			mirrorBlocks(t, openMirror(t, store.Config{Dir: dir}), 2, all[2:]...)
			verify(t, dir, 6)
			if !bytes.Equal(read(t, path+".torn"), left) {
				t.Errorf("the %d torn bytes were not kept", len(left))
			}
		}
	}
}

// A node that has just restarted does not know the cluster version yet, and asks for lines.
func TestCopyStaysInBlocks(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 4, 0))
	dir := blockCopy(t, 0, all[:2]...)
	mirrorLines(t, openMirror(t, store.Config{Dir: dir}), all[2:]...)
	if sum := verify(t, dir, 4); sum.Files != 1 {
		t.Errorf("the copy has %d files", sum.Files)
	}
}

// An empty file of lines must not hide a file of blocks that starts with the same record.
func TestBlocksAfterEmptyFile(t *testing.T) {
	t.Parallel()
	dir, all := t.TempDir(), lines(t, newLog(t, 4, 0))
	m := openMirror(t, quiet(dir, false))
	mirrorLines(t, m, all[:2]...)
	mirrorLines(t, m, all[2:]...)
	closeMirror(t, m)
	write(t, files(t, dir)[1], nil)
	mirrorBlocks(t, openMirror(t, quiet(dir, false)), 2, all[2:]...)
	verify(t, dir, 4)
}

// The small blocks of a closed file are merged, also under a Reader. The newest file and a damaged
// one stay as they are.
func TestSmallBlocksAreMerged(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 120, 0))
	dir := blockCopy(t, int64(25*len(block(all[:2]...).Bytes())), all...)
	paths := blockFiles(t, dir)
	if len(paths) != 3 {
		t.Fatalf("the files are %q", paths)
	}
	first, second, newest := read(t, paths[0]), read(t, paths[1]), read(t, paths[2])
	damaged := slices.Concat(second[:200], []byte{^second[200]}, second[201:])
	write(t, paths[1], damaged)
	r := store.NewReader(dir, 0)
	defer r.Close()
	if _, _, err := r.Next(); err != nil {
		t.Fatal(err)
	}
	tendMirror(t, store.Config{Dir: dir})
	if size := len(read(t, paths[0])); size > len(first)/4 {
		t.Errorf("%d bytes were merged into %d", len(first), size)
	}
	if !bytes.Equal(read(t, paths[1]), damaged) || !bytes.Equal(read(t, paths[2]), newest) {
		t.Error("the damaged file or the newest one was changed")
	}
	write(t, paths[1], second)
	verify(t, dir, 120)
	wantRead(t, r, numbered(1, 120))
}

// Retention deletes files of blocks, and what a crash left of them.
func TestRetentionOfBlocks(t *testing.T) {
	t.Parallel()
	dir := blockCopy(t, 1, lines(t, newLog(t, 10, 0))...)
	torn := blockFiles(t, dir)[0] + ".torn"
	write(t, torn, []byte{1})
	tendMirror(t, store.Config{Dir: dir, Retention: store.Retention{Bytes: 1}})
	if sum := verify(t, dir, 10); sum.First != 7 {
		t.Errorf("the copy starts at %d, want 7", sum.First)
	}
	if _, err := os.Stat(torn); err == nil {
		t.Error("the torn part is left")
	}
}

// A copy can be split at the start of a file, between blocks and within a block.
func TestSplitBlocks(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 8, 0))
	for first := 2; first <= 8; first++ {
		dir := blockCopy(t, int64(len(block(all[:2]...).Bytes())*5/2), all...)
		aside := dir + ".lost"
		for range 2 {
			if err := store.SplitMirror(t.Context(), dir, uint64(first), aside); err != nil {
				t.Fatalf("from %d: %v", first, err)
			}
			verify(t, dir, first-1)
			if sum := verify(t, aside, 8); sum.First != uint64(first) {
				t.Errorf("the lines from %d start at %d", first, sum.First)
			}
		}
		mirrorBlocks(t, openMirror(t, store.Config{Dir: dir}), 2, all[first-1:]...)
		verify(t, dir, 8)
	}
}

// A block with a false header neither prevents a split nor disappears in it.
func TestSplitKeepsBadBlocks(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 4, 0))
	dir := blockCopy(t, 0, all[:2]...)
	m := openMirror(t, store.Config{Dir: dir})
	if err := m.AppendUnchecked(t.Context(), store.ForgeBlock(slices.Concat(all[2:]...), all[0])); err != nil {
		t.Fatal(err)
	}
	closeMirror(t, m)
	if err := store.SplitMirror(t.Context(), dir, 2, dir+".lost"); err != nil {
		t.Fatal(err)
	}
	verify(t, dir, 1)
	wantBroken(t, dir+".lost", "the lost lines")
}

// The forecast counts a file of blocks with its size on disk.
func TestForecastOfBlocks(t *testing.T) {
	t.Parallel()
	dir := blockCopy(t, 0, lines(t, newLog(t, 4, 0))...)
	size := float64(len(read(t, blockFiles(t, dir)[0])))
	f, err := store.ForecastSize(dir, store.Retention{}, time.Date(2024, 5, 2, 12, 0, 0, 0, time.UTC)) // a day later
	if err != nil || f.Size != size || f.PerDay < size-1 || f.PerDay > size+1 {
		t.Errorf("%v bytes in a day give %+v, %v", size, f, err)
	}
}
