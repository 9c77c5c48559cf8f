package store_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// flips are single flipped bits in a line with its newline, one for each way in which it is parsed.
var flips = map[string]func(line []byte){
	"text":          func(b []byte) { b[3] ^= 1 },
	"syntax":        func(b []byte) { b[0] ^= 1 },
	"NUL":           func(b []byte) { b[3] = 0 },
	"added newline": func(b []byte) { b[3] = '\n' },
	"lost newline":  func(b []byte) { b[len(b)-1] ^= 1 },
	"link":          func(b []byte) { b[len(b)-72] ^= 1 },
	"number":        func(b []byte) { b[len(b)-78] ^= 1 },
	"far number":    func(b []byte) { b[len(b)-78] ^= 4 },
	"hash":          func(b []byte) { b[len(b)-10] ^= 0x40 },
}

func flipLine(t *testing.T, path string, line int, flip func([]byte)) []byte {
	t.Helper()
	b := read(t, path)
	flip(bytes.SplitAfter(b, []byte("\n"))[line])
	write(t, path, b)
	return b
}

// wantMost requires that a Reader returns the lines up to last in order, except for some.
func wantMost(t *testing.T, dir string, after, last, lost uint64) {
	t.Helper()
	r := store.NewReader(dir, after)
	defer r.Close()
	got := []uint64{after}
	for _, seq, err := r.Next(); err != io.EOF; _, seq, err = r.Next() {
		if errors.As(err, new(*store.GapError)) {
			continue
		}
		if err != nil || seq <= got[len(got)-1] {
			t.Fatalf("after %v: %d, %v", got, seq, err)
		}
		got = append(got, seq)
	}
	if got[len(got)-1] != last || uint64(len(got)-1)+lost < last-after {
		t.Errorf("got the lines %v, want all but %d up to %d", got[1:], lost, last)
	}
}

func TestLogContinuesAfterDamage(t *testing.T) {
	t.Parallel()
	for name, flip := range flips {
		for line := range 4 {
			if line == 3 && (name == "text" || name == "lost newline") { // only a copy can reveal these
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				dir := newLog(t, 4, 0)
				path := files(t, dir)[0]
				damaged := flipLine(t, path, line, flip)
				l := open(t, store.Config{Dir: dir})
				appendRecords(t, l, 4, 5)
				for after := range uint64(5) {
					wantMost(t, dir, after, 5, 2)
				}
				if !bytes.Equal(read(t, path), damaged) || !slices.Equal(l.Breaks(), []string{filepath.Base(path)}) {
					t.Errorf("the file was changed, or is not among %q", l.Breaks())
				}
				_, err := store.Verify(dir)
				if bad, _ := store.CheckFiles(t.Context(), dir); len(bad) != 1 || !errors.As(err, new(*store.BreakError)) {
					t.Errorf("CheckFiles: %v; Verify: %v", bad, err)
				}
			})
		}
	}
}

func TestBreakIsRecordedOnce(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 3, 0)
	flipLine(t, files(t, dir)[0], 1, flips["text"])
	synctest.Test(t, func(t *testing.T) {
		for _, runs := range []time.Duration{0, oneLook, oneLook} {
			l := open(t, keeping(dir, store.Retention{}))
			time.Sleep(runs)
			closeLog(t, l)
		}
		l := open(t, keeping(dir, store.Retention{}))
		if n := bytes.Count(content(t, dir), []byte("FindDamagedAuditFile")); n != 1 || len(l.Breaks()) != 1 {
			t.Errorf("%d records for the breaks %q", n, l.Breaks())
		}
		if err := os.RemoveAll(filepath.Join(dir, "breaks")); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(oneLook); len(l.Breaks()) > 0 {
			t.Errorf("the breaks %q remain", l.Breaks())
		}
	})
}

func TestDamageHidesNoLaterChange(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 8, twoAFile)
	paths := files(t, dir)
	flipLine(t, paths[0], 0, flips["text"])
	flipLine(t, paths[2], 0, flips["text"])
	_, err := store.VerifyAfter(dir, store.Mark{Seq: 9})
	for _, want := range []string{filepath.Base(paths[0]), filepath.Base(paths[2]), "truncated"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRetentionPassesDamage(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 8, twoAFile)
	flipLine(t, files(t, dir)[2], 0, flips["link"])
	synctest.Test(t, func(t *testing.T) {
		open(t, keeping(dir, store.Retention{Bytes: 1}))
		time.Sleep(oneLook)
		if oldest, _, err := store.Extent(dir); oldest < 5 {
			t.Errorf("the log begins with record %d: %v", oldest, err)
		}
	})
}

// Damage in compressed data costs one gzip member or one block.
func TestCompressedDamageIsContained(t *testing.T) {
	t.Parallel()
	dir, copied := t.TempDir(), t.TempDir()
	l := open(t, store.Config{Dir: dir})
	for range 36 {
		r := &audit.Record{EventName: "Encrypt"}
		r.RequestParameters.String("text", strings.Repeat("x", 90_000))
		if err := l.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	closeLog(t, l)
	var blocks []byte
	for line := range bytes.Lines(content(t, dir)) {
		blocks = append(blocks, store.MakeBlock(line).Bytes()...)
	}
	zst := filepath.Join(copied, filepath.Base(files(t, dir)[0])+".zst")
	write(t, zst, blocks)
	write(t, filepath.Join(copied, "audit-00000000000000000037-20240501T120000Z.jsonl"), nil) // closes that file
	gz, err := store.Pack(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{gz, zst} {
		good := read(t, path)
		for _, at := range []int{0, 150, len(good) / 2} {
			b := bytes.Clone(good)
			b[at] ^= 1
			write(t, path, b)
			wantMost(t, filepath.Dir(path), 0, 36, 14)
			wantMost(t, filepath.Dir(path), 18, 36, 14)
			if bad, _ := store.CheckFiles(t.Context(), filepath.Dir(path)); len(bad) != 1 {
				t.Errorf("%s at %d: CheckFiles: %v", path, at, bad)
			}
		}
	}
}
