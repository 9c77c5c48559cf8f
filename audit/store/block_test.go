package store_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kmsd/kmsd/audit/store"
)

func block(lines ...[]byte) *store.Block { return store.MakeBlock(slices.Concat(lines...)) }

// testdata/blocks is a copy that cluster version 9 wrote: records 2 to 6, in blocks of two and three.
// Every release must read it, and so must any Zstandard decoder.
func TestGoldenBlocks(t *testing.T) {
	t.Parallel()
	dir := filepath.Join("testdata", "blocks")
	if sum := verify(t, dir, 6); sum.First != 2 || sum.Torn != 0 {
		t.Errorf("Verify: %+v", sum)
	}
	wantRead(t, store.NewReader(dir, 1), numbered(1, 6))

	file := read(t, blockFiles(t, dir)[0])
	decoder, _ := zstd.NewReader(nil)
	defer decoder.Close()
	text, err := decoder.DecodeAll(file, nil)
	all := bytes.SplitAfter(text, []byte("\n"))
	if err != nil || len(all) != 6 {
		t.Fatalf("a Zstandard decoder finds %d lines: %v", len(all)-1, err)
	}
	// The sizes and checksums from byte 100 onward depend on the compressor.
	if got := block(all[:2]...).Bytes(); !bytes.Equal(got[:100], file[:100]) {
		t.Errorf("the header is now\n%x, was\n%x", got[:100], file[:100])
	}
	if hash := sha256.Sum256(bytes.TrimSpace(all[1])); !bytes.Equal(file[56:88], hash[:]) {
		t.Error("the header lacks the hash of the block's last line")
	}
}

// A block is opened only if it contains exactly what its header says.
func TestFalseHeaders(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 4, 0))
	claimed := slices.Concat(all[:3]...)
	for name, actual := range map[string][]byte{
		"nothing":              nil,
		"a line less":          slices.Concat(all[:2]...),
		"a line more":          slices.Concat(all...),
		"another middle line":  slices.Concat(all[0], all[3], all[2]),
		"a changed last line":  bytes.Replace(claimed, []byte("event-2"), []byte("event-x"), 1),
		"a NUL byte":           bytes.Replace(claimed, []byte("event-1"), []byte("event-\x00"), 1),
		"no final newline":     claimed[:len(claimed)-1],
		"a decompression bomb": make([]byte, 16<<20),
	} {
		b, err := store.ParseBlock(store.ForgeBlock(claimed, actual).Bytes())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := b.Lines(nil); err == nil {
			t.Errorf("%s: got %d bytes", name, len(got))
		}
	}
}

// A header that no lines could have is refused without decompressing the block.
func TestImpossibleHeaders(t *testing.T) {
	t.Parallel()
	good := block(lines(t, newLog(t, 3, 0))[1:]...).Bytes()
	for name, field := range map[string]struct {
		offset int
		value  uint64
	}{
		"line 0":                    {8, 0},
		"last before first":         {16, 1},
		"more lines than would fit": {16, 1000},
		"a time before 1970":        {88, 1 << 63},
		"a time after 9999":         {88, 1 << 40},
		"more than 2 MiB":           {96, 2<<20 + 1},
	} {
		data := bytes.Clone(good)
		binary.LittleEndian.PutUint64(data[field.offset:], field.value)
		if _, err := store.ParseBlock(store.FixChecksums(data)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// Whatever a block contains, the lines that it yields are those that its header describes.
func FuzzBlock(f *testing.F) {
	all := lines(f, newLog(f, 3, 0))
	f.Add(block(all...).Bytes())
	f.Add(store.ForgeBlock(all[0], all[1]).Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := store.ParseBlock(store.FixChecksums(data))
		if err != nil {
			return
		}
		text, err := b.Lines(nil)
		if err != nil {
			return
		}
		first, last := b.Range()
		if len(text) != b.LinesSize() || uint64(bytes.Count(text, []byte("\n"))) != last-first+1 {
			t.Errorf("records %d to %d are %q", first, last, text)
		}
	})
}

// Checked or not, a block must follow the copy's last line. Only a checked one may start a copy.
func TestMirrorRefusesOtherBlocks(t *testing.T) {
	t.Parallel()
	dir, all := t.TempDir(), lines(t, newLog(t, 5, 0))
	m := openMirror(t, quiet(dir, false))
	if err := m.AppendUnchecked(t.Context(), block(all[0])); !errors.Is(err, store.ErrOtherLog) {
		t.Errorf("the first block: %v", err)
	}
	mirrorBlocks(t, m, 2, all[:2]...)
	otherLog := bytes.SplitAfter(store.Reseal(slices.Concat(all[1:]...)), []byte("\n"))
	for name, wrong := range map[string][]byte{"the same again": all[1], "one left out": all[3], "another log's": otherLog[2]} {
		checked, unchecked := m.AppendBlock(t.Context(), block(wrong)), m.AppendUnchecked(t.Context(), block(wrong))
		if !errors.Is(checked, store.ErrOtherLog) || !errors.Is(unchecked, store.ErrOtherLog) {
			t.Errorf("%s: checked %v, unchecked %v", name, checked, unchecked)
		}
	}
	verify(t, dir, 2)
}

// A bad block fails the check. If it is stored unchecked, Verify reports it, and Readers still
// return the lines of the following blocks.
func TestBadBlocksAreFound(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 6, 0))
	for name, tt := range map[string]struct {
		bad  *store.Block
		read string
	}{
		"false header": {store.ForgeBlock(slices.Concat(all[2:4]...), all[0]), "1:0 2:1 2>5 5:4 6:5"},
		"broken chain": {block(bytes.Replace(all[2], []byte("event-2"), []byte("event-x"), 1), all[3]), "1:0 2:1 3:x 4:3 5:4 6:5"},
	} {
		dir := t.TempDir()
		m := openMirror(t, store.Config{Dir: dir})
		mirrorBlocks(t, m, 2, all[:2]...)
		if err := m.AppendBlock(t.Context(), tt.bad); !errors.Is(err, store.ErrOtherLog) {
			t.Errorf("%s: the check returns %v", name, err)
		}
		if err := m.AppendUnchecked(t.Context(), tt.bad); err != nil {
			t.Fatal(err)
		}
		mirrorBlocks(t, m, 2, all[4:]...)
		wantBroken(t, dir, name)
		wantRead(t, store.NewReader(dir, 0), tt.read)
	}
}
