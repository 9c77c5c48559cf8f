package store_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// These are the delays after which a log checks its closed files, and compresses them if there is
// enough disk space (docs/operate/audit.md).
const (
	oneLook = 10*time.Second + time.Millisecond
	oneDay  = 24*time.Hour + oneLook
)

// twoAFile makes the log begin a file after every second record of a test.
const twoAFile = 2600

// quiet configures a log with two records per file, whose only background work is file maintenance.
func quiet(dir string, crowded bool) store.Config {
	cfg := store.Config{Dir: dir, MaxFileBytes: twoAFile, SyncInterval: 365 * 24 * time.Hour}
	free := uint64(60 << 30)
	if crowded {
		free = 40 << 30
	}
	cfg.SetRoom(func() volume.Room { return volume.Room{Free: free, Size: 100 << 30} })
	return cfg
}

// names returns what is in a directory.
func names(t testing.TB, dir string) (plain, packed, others []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		switch filepath.Ext(e.Name()) {
		case ".jsonl":
			plain = append(plain, e.Name())
		case ".gz":
			packed = append(packed, e.Name())
		default:
			others = append(others, e.Name())
		}
	}
	return plain, packed, others
}

// content returns what is in a log's files, the compressed ones read as any tool reads them.
func content(t testing.TB, dir string) []byte {
	t.Helper()
	plain, packed, _ := names(t, dir)
	var all []byte
	for _, name := range slices.Sorted(slices.Values(append(plain, packed...))) {
		b := read(t, filepath.Join(dir, name))
		if filepath.Ext(name) == ".gz" {
			r, err := gzip.NewReader(bytes.NewReader(b))
			if err != nil {
				t.Fatal(name, err)
			}
			if b, err = io.ReadAll(r); err != nil {
				t.Fatal(name, err)
			}
		}
		all = append(all, b...)
	}
	return all
}

// Closed files are compressed after a day or when disk space is low, and keep their contents.
func TestClosedFilesAreCompressed(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for _, crowded := range []bool{false, true} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			l := open(t, quiet(dir, crowded))
			appendRecords(t, l, 0, 12)
			before := content(t, dir)
			<-time.After(oneLook)
			synctest.Wait()
			if _, packed, _ := names(t, dir); len(packed) != 0 != crowded {
				t.Errorf("half full %t: after 10 s these files are compressed: %v", crowded, packed)
			}
			<-time.After(oneDay)
			synctest.Wait()
			plain, packed, others := names(t, dir)
			if len(plain) != 2 || len(packed) != 4 || len(others) != 0 {
				t.Errorf("half full %t: the directory holds %v, %v and %v; want two files as they were written and four compressed", crowded, plain, packed, others)
			}
			if !bytes.Equal(content(t, dir), before) {
				t.Error("the files hold something else than before")
			}
			verify(t, dir, 12)
			appendRecords(t, l, 12, 14)
			closeLog(t, l)
		})
		l := open(t, quiet(dir, crowded))
		appendRecords(t, l, 14, 16)
		closeLog(t, l)
		verify(t, dir, 16)
	}
}

// packed returns a log whose first four files of six are compressed.
func packed(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, quiet(dir, true))
		appendRecords(t, l, 0, 12)
		<-time.After(oneLook)
		synctest.Wait()
		closeLog(t, l)
	})
	return dir
}

// tended opens a log for long enough that it maintains its files.
func tended(t *testing.T, cfg store.Config) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, cfg)
		<-time.After(oneLook)
		synctest.Wait()
		closeLog(t, l)
	})
}

// Wherever a crash interrupts compression, every record is present exactly once, and the work is
// finished later.
func TestCompressingSurvivesCrashes(t *testing.T) {
	t.Parallel()
	whole := newLog(t, 12, twoAFile)
	want := content(t, whole)
	first := filepath.Base(files(t, whole)[0])
	var small bytes.Buffer
	w := gzip.NewWriter(&small)
	if _, err := w.Write(read(t, filepath.Join(whole, first))); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for name, left := range map[string]struct {
		file string
		data []byte
	}{
		"half a file under its temporary name":   {"." + first + ".gz.tmp-123", small.Bytes()[:small.Len()/2]},
		"both files":                             {first + ".gz", small.Bytes()},
		"both files, the new one without blocks": {first + ".gz", make([]byte, small.Len())},
		"both files, the new one empty":          {first + ".gz", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for _, path := range files(t, whole) {
				write(t, filepath.Join(dir, filepath.Base(path)), read(t, path))
			}
			write(t, filepath.Join(dir, left.file), left.data)
			verify(t, dir, 12)
			tended(t, quiet(dir, true))
			verify(t, dir, 12)
			if plain, packed, others := names(t, dir); len(plain) != 2 || len(packed) != 4 || len(others) != 0 {
				t.Errorf("the directory holds %v, %v and %v", plain, packed, others)
			}
			if !bytes.Equal(content(t, dir), want) {
				t.Error("the files hold something else than before")
			}
		})
	}
}

// A compressed file that was changed is named, wherever the change is.
func TestVerifyFindsDamageInCompressedFiles(t *testing.T) {
	t.Parallel()
	dir := packed(t)
	_, packed, _ := names(t, dir)
	path := filepath.Join(dir, packed[1])
	whole := read(t, path)
	for name, b := range map[string][]byte{
		"cut short":    whole[:len(whole)/2],
		"empty":        nil,
		"foreign":      []byte("no gzip"),
		"changed":      slices.Concat(whole[:len(whole)/2], []byte{whole[len(whole)/2] ^ 1}, whole[len(whole)/2+1:]),
		"checksum":     slices.Concat(whole[:len(whole)-8], []byte{whole[len(whole)-8] ^ 1}, whole[len(whole)-7:]),
		"another file": read(t, filepath.Join(dir, packed[0])),
	} {
		write(t, path, b)
		_, err := store.Verify(dir)
		var broken *store.BreakError
		if !errors.As(err, &broken) || broken.File != packed[1] {
			t.Errorf("%s: Verify: %v; want a break in %s", name, err, packed[1])
		}
	}
}

// If the newest files were removed, the log continues after the remaining ones.
func TestOpenBehindCompressedFile(t *testing.T) {
	t.Parallel()
	dir := packed(t)
	for _, path := range files(t, dir) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	l := open(t, quiet(dir, false))
	appendRecords(t, l, 8, 10)
	closeLog(t, l)
	verify(t, dir, 10)
}

// A file that cannot be compressed is left unchanged, and blocks neither the other files nor the
// log.
func TestFileThatCannotBeCompressed(t *testing.T) {
	t.Parallel()
	whole := newLog(t, 12, twoAFile)
	// A non-empty directory has the name of the compressed file.
	stone := filepath.Join(whole, filepath.Base(files(t, whole)[0])+".gz")
	if err := os.MkdirAll(filepath.Join(stone, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	tended(t, quiet(whole, true))
	if plain, packed, others := names(t, whole); len(plain) != 3 || len(packed) != 4 || len(others) != 0 {
		t.Errorf("the directory holds %v, %v and %v; want three files as they were", plain, packed, others)
	}
	l := open(t, quiet(whole, true))
	appendRecords(t, l, 12, 13)
	closeLog(t, l)
	verify(t, whole, 13)
}
