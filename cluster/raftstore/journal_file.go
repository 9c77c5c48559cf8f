package raftstore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

const (
	journalName = "raft.journal"
	// varJournal is the variable in raft.db that holds the journal's ID while raft.db may lack
	// entries. It tells a missing journal from none, and the current journal from a leftover.
	varJournal = "JournalID"
)

var errJournalSync = errors.New("syncing " + journalName)

// A journalFile is the open journal. Tests replace it to simulate power failures.
type journalFile interface {
	io.WriterAt
	io.Closer
	Datasync() error
}

type osFile struct{ *os.File }

// A scratchFile is the journal of a temporary cluster.
type scratchFile struct{ *os.File }

func (scratchFile) Datasync() error { return nil }

// StartJournal makes later appends go through the file raft.journal, until Close. The caller must
// first ensure that no build before 34deb848 can open the directory. If the file cannot be
// created, the DB continues without it. Calls must not overlap.
func (s *DB) StartJournal() error {
	return s.useLog(func(l journaledLog) error {
		if err := l.write(func() error { return nil }); err != nil || s.HasJournal() {
			return err
		}
		id := make([]byte, idSize)
		rand.Read(id)
		file, err := createJournal(l.path, id)
		if err != nil {
			return err
		}
		if err := l.write(func() error { return l.attach(file, id) }); err != nil {
			return errors.Join(err, file.Close())
		}
		return nil
	})
}

// HasJournal reports whether appends go through the journal.
func (s *DB) HasJournal() bool {
	s.journal.mu.Lock()
	defer s.journal.mu.Unlock()
	return s.journal.file != nil
}

// DroppedEntry returns the first index of the last append if Open could not read it, or 0. A write that a
// crash has torn cannot be told from one that was acknowledged and then damaged.
func (s *DB) DroppedEntry() uint64 { return s.journal.dropped }

// createJournal writes every page of a new journal, so that appends need no disk space and their
// syncs write no metadata.
func createJournal(path string, id []byte) (journalFile, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteAt(encodeHeader(id), 0)
	if err = errors.Join(err, writeZeros(f, journalSize), durable.Sync(f), durable.SyncDir(filepath.Dir(path))); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	if durable.IsScratch(path) {
		return scratchFile{f}, nil
	}
	return osFile{f}, nil
}

// writeZeros overwrites the pages between the header and end. It writes one page at a time, because
// Linux caches a larger write in larger units, which each later sync would write as a whole.
func writeZeros(f io.WriterAt, end int) error {
	for at := pageSize; at < end; at += pageSize {
		if _, err := f.WriteAt(zeroPage[:], int64(at)); err != nil {
			return err
		}
	}
	return nil
}

// attach records a new, durable journal in raft.db and starts to use it.
func (l journaledLog) attach(file journalFile, id []byte) error {
	if err := l.bolt.Set([]byte(varJournal), id); err != nil {
		return err
	}
	l.id, l.end, l.used = id, pageSize, pageSize
	l.setFile(file)
	return nil
}

func (j *journal) setFile(file journalFile) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.file = file
}

// retire moves the pending entries to raft.db and removes the journal.
func (l journaledLog) retire() error {
	if err := l.move(nil); err != nil {
		return err
	}
	if err := l.bolt.Set([]byte(varJournal), nil); err != nil {
		return err
	}
	return l.remove()
}

func (j *journal) remove() error {
	if _, err := os.Stat(j.path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return durable.Remove(j.path)
}

// recover retires the journal that an earlier process has left. That file is never written again,
// because some of what can be read from it may not be on the disk.
func (l journaledLog) recover() error {
	id := l.bolt.variables()[varJournal]
	if len(id) == 0 {
		return l.remove()
	}
	file, err := os.ReadFile(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: it is missing", ErrDamaged)
	}
	last, other := l.bolt.LastIndex()
	if err := errors.Join(err, other); err != nil {
		return err
	}
	if l.pending, l.dropped, err = parseJournal(file, id, last); err != nil {
		return err
	}
	return l.retire()
}

// checkOrphan returns ErrDamaged if there is a journal but no raft.db. A new raft.db would make the
// journal a leftover, and it would be removed.
func (s *DB) checkOrphan() error {
	if _, err := os.Stat(s.journal.path); err != nil {
		return nil
	}
	if s.isAbsent() {
		return fmt.Errorf("%w: it is missing or empty, but %s exists", ErrDamaged, journalName)
	}
	return nil
}

// close retires the journal if the files are in a known state. Otherwise the next Open does.
func (l journaledLog) close(known bool) (err error) {
	failed := l.failed
	l.failed = fs.ErrClosed
	if l.file == nil {
		return nil
	}
	if known && failed == nil {
		err = l.retire()
	}
	err = errors.Join(err, l.file.Close())
	l.setFile(nil)
	l.setPending(nil)
	return err
}

// CheckFiles returns an error that wraps fs.ErrNotExist if a file that is in use has been removed.
func (s *DB) CheckFiles() error {
	_, err := os.Stat(s.path)
	if err == nil && s.HasJournal() {
		_, err = os.Stat(s.journal.path)
	}
	return err
}
