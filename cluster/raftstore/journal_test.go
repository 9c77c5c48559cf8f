package raftstore_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openJournaled(t *testing.T, dir string) *raftstore.DB {
	t.Helper()
	db := open(t, dir)
	must(t, db.StartJournal())
	return db
}

func journalPath(dir string) string { return filepath.Join(dir, "raft.journal") }

func readJournal(t *testing.T, dir string) []byte {
	t.Helper()
	file, err := os.ReadFile(journalPath(dir))
	must(t, err)
	return file
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	file, err := os.ReadFile(from)
	must(t, errors.Join(err, os.WriteFile(to, file, 0o600)))
}

// crashed returns a copy of a directory that is in use.
func crashed(t *testing.T, dir string) string {
	t.Helper()
	image := memnet.TempDir(t)
	must(t, os.CopyFS(image, os.DirFS(dir)))
	return image
}

func readLog(t *testing.T, db *raftstore.DB) (logs []*raft.Log) {
	t.Helper()
	first, last, err := raftstore.Bounds(db)
	must(t, err)
	for i := first; i <= last; i++ {
		logs = append(logs, new(raft.Log))
		must(t, db.GetLog(i, logs[len(logs)-1]))
	}
	return logs
}

func sameEntry(a, b *raft.Log) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && a.AppendedAt.Equal(b.AppendedAt) &&
		bytes.Equal(a.Data, b.Data) && bytes.Equal(a.Extensions, b.Extensions)
}

// wantStored opens a directory and compares its log.
func wantStored(t *testing.T, dir string, want []*raft.Log) {
	t.Helper()
	db := open(t, dir)
	if got := readLog(t, db); !slices.EqualFunc(got, want, sameEntry) {
		t.Errorf("the log is %s, want %s", describe(got), describe(want))
	}
	must(t, db.Close())
	wantNoOtherFiles(t, dir)
}

// journaled returns a log whose first entry is in raft.db. The others have a page of the journal each.
func journaled(t *testing.T, entries uint64) (db *raftstore.DB, dir string, logs []*raft.Log) {
	t.Helper()
	dir = memnet.TempDir(t)
	db = openJournaled(t, dir)
	t.Cleanup(func() { must(t, db.Close()) })
	for i := range entries {
		logs = append(logs, entry(i+1, 1, 100))
		must(t, db.StoreLog(logs[i]))
	}
	return db, dir, logs
}

// A faultyFile counts syncs, and returns the errors that are set.
type faultyFile struct {
	raftstore.JournalFile
	syncs             int
	writeErr, syncErr error
}

func watchJournal(db *raftstore.DB) *faultyFile {
	f := new(faultyFile)
	db.WrapJournal(func(file raftstore.JournalFile) raftstore.JournalFile {
		f.JournalFile = file
		return f
	})
	return f
}

func (f *faultyFile) WriteAt(b []byte, at int64) (int, error) {
	if f.writeErr != nil {
		return 0, f.writeErr
	}
	return f.JournalFile.WriteAt(b, at)
}

func (f *faultyFile) Datasync() error {
	f.syncs++
	return errors.Join(f.syncErr, f.JournalFile.Datasync())
}

func TestAppendTakesOneSync(t *testing.T) {
	t.Parallel()
	db, dir, _ := journaled(t, 1)
	file := watchJournal(db)
	for lap := range uint64(2) {
		db.AwaitDigest()
		before, err := os.ReadFile(db.Path())
		must(t, err)
		for i := range uint64(64) {
			must(t, db.StoreLog(entry(2+65*lap+i, 1, 3000)))
		}
		if after, err := os.ReadFile(db.Path()); err != nil || !bytes.Equal(before, after) {
			t.Errorf("raft.db was written: %v", err)
		}
		must(t, db.StoreLog(entry(66+65*lap, 1, 3000))) // finds the journal full
	}
	if size := len(readJournal(t, dir)); file.syncs != 128 || size != raftstore.JournalSize {
		t.Errorf("128 appends took %d syncs, and the journal has %d bytes", file.syncs, size)
	}
}

func TestAppendsThatBypassTheJournal(t *testing.T) {
	t.Parallel()
	for name, more := range map[string][]*raft.Log{
		"a large entry":  {entry(4, 1, 1<<20)},
		"a large batch":  {entry(4, 1, 100<<10), entry(5, 1, 100<<10), entry(6, 1, 100<<10)},
		"an overwrite":   {entry(3, 2, 100)},
		"an empty batch": nil,
	} {
		t.Run(name, func(t *testing.T) {
			db, dir, logs := journaled(t, 3)
			must(t, db.StoreLogs(more))
			for _, l := range more {
				logs = append(logs[:l.Index-1], l)
			}
			wantStored(t, crashed(t, dir), logs)
			logs = append(logs, entry(uint64(len(logs)+1), 2, 100))
			must(t, db.StoreLog(logs[len(logs)-1]))
			wantStored(t, crashed(t, dir), logs)
		})
	}
}

func TestCloseLeavesEverythingInOneFile(t *testing.T) {
	t.Parallel()
	db, dir, logs := journaled(t, 3)
	leftover := readJournal(t, dir)
	must(t, db.DeleteRange(3, 3))
	must(t, db.StoreLog(logs[2]))
	must(t, db.Close())
	wantNoOtherFiles(t, dir)
	wantStored(t, dir, logs)
	db = open(t, dir)
	must(t, errors.Join(db.DeleteRange(2, 3), db.Close(), os.WriteFile(journalPath(dir), leftover, 0o600)))
	wantStored(t, dir, logs[:1]) // a journal that raft.db does not name is removed unread
}

func TestDamagedJournal(t *testing.T) {
	t.Parallel()
	_, dir, logs := journaled(t, 4)
	_, other, _ := journaled(t, 4)
	flip := func(at int) func(string) error {
		return func(image string) error {
			file := readJournal(t, image)
			file[at] ^= 3 // a single bit would be repaired
			return os.WriteFile(journalPath(image), file, 0o600)
		}
	}
	for name, damage := range map[string]func(image string) error{
		"missing":        func(d string) error { return os.Remove(journalPath(d)) },
		"truncated":      func(d string) error { return os.Truncate(journalPath(d), 3*raftstore.PageSize) },
		"zeros":          func(d string) error { return os.WriteFile(journalPath(d), make([]byte, raftstore.JournalSize), 0o600) },
		"of another log": func(d string) error { return os.WriteFile(journalPath(d), readJournal(t, other), 0o600) },
		"no raft.db":     func(d string) error { return os.Remove(filepath.Join(d, "raft.db")) },
		"header":         flip(3),
		"first frame":    flip(raftstore.PageSize + 50),
		"middle length":  flip(2*raftstore.PageSize + 6),
	} {
		image := crashed(t, dir)
		must(t, damage(image))
		for range 2 { // a refused start must not remove the evidence
			if _, err := raftstore.Open(image); !errors.Is(err, raftstore.ErrDamaged) {
				t.Errorf("%s: got %v", name, err)
			}
		}
	}
	torn := crashed(t, dir)
	must(t, flip(3*raftstore.PageSize+50)(torn))
	wantStored(t, torn, logs[:3])
}

func TestDamagedLastAppendIsReported(t *testing.T) {
	t.Parallel()
	_, dir, logs := journaled(t, 4)
	file := readJournal(t, dir)
	id := file[len("kmsd raft journal 1\n"):][:16]
	const lastFrame = 3 * raftstore.PageSize
	size := 8 + int(binary.BigEndian.Uint32(file[lastFrame+4:]))
	for at := lastFrame; at < lastFrame+size; at++ {
		file[at] ^= 0xff
		got, dropped, err := raftstore.ParseJournal(file, id, 1)
		if err != nil || len(got) != 2 || dropped != logs[3].Index {
			t.Errorf("byte %d: got %s, dropped %d, %v", at-lastFrame, describe(got), dropped, err)
		}
		file[at] ^= 0xff
	}
	if got := open(t, crashed(t, dir)).DroppedEntry(); got != 0 {
		t.Errorf("an intact journal has dropped entry %d", got)
	}
	file[lastFrame+50] ^= 0xff
	if _, dropped, _ := raftstore.ParseJournal(file, id, 4); dropped != 0 {
		t.Errorf("entry %d counts as dropped although raft.db has it", dropped)
	}
	image := crashed(t, dir)
	must(t, os.WriteFile(journalPath(image), file, 0o600))
	if got := open(t, image).DroppedEntry(); got != logs[3].Index {
		t.Errorf("DroppedEntry = %d, want %d", got, logs[3].Index)
	}
}

func TestFailedJournalRefusesWrites(t *testing.T) {
	t.Parallel()
	full := &fs.PathError{Op: "write", Path: "raft.journal", Err: syscall.ENOSPC}
	for _, fault := range []faultyFile{{writeErr: full}, {syncErr: &fs.PathError{Op: "sync", Err: syscall.EIO}}} {
		db, dir, logs := journaled(t, 3)
		file := watchJournal(db)
		file.writeErr, file.syncErr = fault.writeErr, fault.syncErr
		first := db.DeleteRange(3, 3)
		file.writeErr, file.syncErr = nil, nil
		for _, err := range []error{first, db.StoreLog(entry(4, 1, 100)), db.DeleteRange(3, 3)} {
			if err == nil || raftstore.IsFailedSync(err) != (fault.syncErr != nil) {
				t.Errorf("after %+v: got %v", fault, err)
			}
		}
		must(t, db.Close())
		wantStored(t, dir, logs)
	}
}

func TestFailedAppendIsNotInTheLog(t *testing.T) {
	t.Parallel()
	db, _, logs := journaled(t, 3)
	watchJournal(db).syncErr = syscall.EIO
	if err := db.StoreLog(entry(4, 1, 100)); !raftstore.IsFailedSync(err) {
		t.Errorf("got %v", err)
	}
	if got := readLog(t, db); !slices.EqualFunc(got, logs, sameEntry) {
		t.Errorf("the log is %s", describe(got))
	}
}

func TestLogWorksIfTheJournalCannotBeCreated(t *testing.T) {
	t.Parallel()
	dir := memnet.TempDir(t)
	db := open(t, dir)
	must(t, os.Mkdir(journalPath(dir), 0o700))
	if err := db.StartJournal(); err == nil || raftstore.IsFailedSync(err) || db.HasJournal() {
		t.Errorf("got %v", err)
	}
	logs := []*raft.Log{entry(1, 1, 100), entry(2, 1, 100)}
	must(t, errors.Join(db.StoreLog(logs[0]), os.Remove(journalPath(dir)), db.StartJournal(), db.StoreLog(logs[1])))
	wantStored(t, crashed(t, dir), logs)
	must(t, db.Close())
}

func TestRemovedJournalIsNoticed(t *testing.T) {
	t.Parallel()
	db, dir, logs := journaled(t, 3)
	must(t, errors.Join(db.CheckFiles(), os.Remove(journalPath(dir))))
	if err := db.CheckFiles(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	must(t, db.Close())
	wantStored(t, dir, logs)
}

func TestDeletedEntriesLeaveTheJournal(t *testing.T) {
	t.Parallel()
	db, dir, logs := journaled(t, 70) // the journal is in its second lap
	must(t, db.DeleteRange(1, 68))
	_, err := db.Rewrite(t.Context(), func(string) error { return nil })
	must(t, err)
	db.AwaitDigest()
	bolt, err := os.ReadFile(db.Path())
	must(t, err)
	files := append(bolt, readJournal(t, dir)...)
	for _, l := range logs {
		if found := bytes.Contains(files, l.Data); found != (l.Index > 68) {
			t.Errorf("entry %d is on the disk: %v", l.Index, found)
		}
	}
}
