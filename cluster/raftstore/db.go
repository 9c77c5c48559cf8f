package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A DB is the file raft.db, which holds Raft's log and its durable variables, including the term
// and the vote. bbolt does not overwrite deleted data, so Rewrite copies the live data to a new
// file while Raft keeps running. After StartJournal, the newest entries are in a second file.
//
// Every operation holds mu for reading throughout. While mu is held for writing, no operation runs,
// and everything that was acknowledged is in the files.
type DB struct {
	path string
	mu   sync.RWMutex
	bolt *boltStore // guarded by mu
	// lost is set permanently when it is unknown which file the next start will find. Guarded by
	// mu.
	lost    error
	journal journal

	trackMu sync.Mutex
	// changed is the lowest index at the tail of the log that was written or deleted since the last
	// call of takeChanged, or 0. Guarded by trackMu.
	changed uint64
}

const (
	fileName = "raft.db"
	// lockWait is how long Open waits for another process to unlock the file. The data directory's
	// lock is already held, so there should be no such process.
	lockWait = 5 * time.Second
)

var (
	_ raft.LogStore    = (*DB)(nil)
	_ raft.StableStore = (*DB)(nil)
)

// Open opens or creates raft.db in dir. Every write is followed by fdatasync before it returns.
// Open moves the entries of a journal that a crash has left to raft.db. It returns ErrDamaged if
// either file is corrupt, or one is missing that the other requires.
func Open(dir string) (*DB, error) {
	s := &DB{path: filepath.Join(dir, fileName)}
	s.journal.path = filepath.Join(dir, journalName)
	if err := s.checkOrphan(); err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileName, err)
	}
	if err := s.create(); err != nil {
		return nil, fmt.Errorf("creating %s: %w", fileName, err)
	}
	var err error
	if s.bolt, err = openBolt(s.path); err != nil {
		return nil, fmt.Errorf("opening %s: %w", fileName, err)
	}
	// An earlier process may have died before it synced the file's directory entry.
	if err := durable.SyncDir(dir); err != nil {
		return nil, errors.Join(err, s.bolt.Close())
	}
	if err := s.log().recover(); err != nil {
		return nil, errors.Join(fmt.Errorf("recovering %s: %w", journalName, err), s.bolt.Close())
	}
	return s, nil
}

// create creates the file if there is none. bbolt would write its first pages in place, and after a
// power failure a partial write would be indistinguishable from corruption.
func (s *DB) create() error {
	if !s.isAbsent() {
		return nil
	}
	name, err := durable.Reserve(s.path)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(name) }() // already gone after the rename
	db, err := bbolt.Open(name, 0o600, boltOptions(name).BoltOptions)
	if err != nil {
		return err
	}
	if err := db.Close(); err != nil {
		return err
	}
	return durable.Rename(name, s.path)
}

// isAbsent reports whether the file is missing or empty.
func (s *DB) isAbsent() bool {
	info, err := os.Stat(s.path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
}

// Path returns the file's path.
func (s *DB) Path() string { return s.path }

// use runs an operation on the file.
func (s *DB) use(op func(*boltStore) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.lost != nil {
		return s.lost
	}
	return op(s.bolt)
}

// log returns the whole log. The caller must hold mu.
func (s *DB) log() journaledLog { return journaledLog{&s.journal, s.bolt} }

// useLog runs an operation on the log.
func (s *DB) useLog(op func(journaledLog) error) error {
	return s.use(func(*boltStore) error { return op(s.log()) })
}

// FirstIndex implements raft.LogStore.
func (s *DB) FirstIndex() (i uint64, err error) {
	err = s.useLog(func(l journaledLog) error {
		i, err = l.FirstIndex()
		return err
	})
	return i, err
}

// LastIndex implements raft.LogStore.
func (s *DB) LastIndex() (i uint64, err error) {
	err = s.useLog(func(l journaledLog) error {
		i, err = l.LastIndex()
		return err
	})
	return i, err
}

// GetLog implements raft.LogStore.
func (s *DB) GetLog(index uint64, log *raft.Log) error {
	return s.useLog(func(l journaledLog) error { return l.GetLog(index, log) })
}

// StoreLog implements raft.LogStore.
func (s *DB) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (s *DB) StoreLogs(logs []*raft.Log) error {
	return s.useLog(func(l journaledLog) error {
		if len(logs) > 0 {
			defer s.markChanged(logs[0].Index)
		}
		return l.StoreLogs(logs)
	})
}

// DeleteRange implements raft.LogStore. Deletions at the beginning of the log do not count
// as changed.
func (s *DB) DeleteRange(first, last uint64) error {
	return s.useLog(func(l journaledLog) error {
		begin, err := l.FirstIndex()
		if err != nil {
			return err
		}
		if first > begin {
			defer s.markChanged(first)
		}
		return l.DeleteRange(first, last)
	})
}

// markChanged records that the tail of the log has changed, starting at index. It is called after
// the change.
func (s *DB) markChanged(index uint64) {
	s.trackMu.Lock()
	defer s.trackMu.Unlock()
	if s.changed == 0 || index < s.changed {
		s.changed = index
	}
}

// takeChanged returns the lowest index at which the tail of the log has changed since the last
// call, or 0 if it has not changed.
func (s *DB) takeChanged() uint64 {
	s.trackMu.Lock()
	defer s.trackMu.Unlock()
	index := s.changed
	s.changed = 0
	return index
}

// Set implements raft.StableStore.
func (s *DB) Set(name, value []byte) error {
	return s.use(func(b *boltStore) error { return b.Set(name, value) })
}

// SetUint64 implements raft.StableStore.
func (s *DB) SetUint64(name []byte, value uint64) error {
	if err := consensus.ClearCandidate(s, name); err != nil {
		return err
	}
	return s.Set(name, bigEndian.AppendUint64(nil, value))
}

// Get implements raft.StableStore.
func (s *DB) Get(name []byte) (value []byte, err error) {
	err = s.use(func(b *boltStore) error {
		stored, ok := b.variables()[string(name)]
		if !ok {
			return raftboltdb.ErrKeyNotFound
		}
		value = append(value, stored...)
		return nil
	})
	return value, err
}

// GetUint64 implements raft.StableStore.
func (s *DB) GetUint64(name []byte) (value uint64, err error) {
	stored, err := s.Get(name)
	if err != nil {
		return 0, err
	}
	if len(stored) != 8 {
		return 0, fmt.Errorf("%s in %s: %w", name, fileName, ErrDamaged)
	}
	return bigEndian.Uint64(stored), nil
}

// Used returns how many bytes of the file are in use.
func (s *DB) Used() (bytes uint64, err error) {
	info, err := os.Stat(s.path)
	if err != nil {
		return 0, err
	}
	err = s.use(func(b *boltStore) error {
		bytes = uint64(max(0, info.Size()-int64(b.store.Stats().FreeAlloc)))
		return nil
	})
	return bytes, err
}

// Beyond returns the newest index that lies before the last limit bytes of the log, or 0 if there is none.
// It reads no entry, and does not count the few in the journal.
func (s *DB) Beyond(limit uint64) (index uint64) {
	_ = s.use(func(b *boltStore) error { // every other operation reports the error
		index = b.beyond(limit)
		return nil
	})
	return index
}

// HasVars reports whether Raft has ever used the file.
func (s *DB) HasVars() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.bolt.variables()) > 0
}

// BackgroundError returns the error of a write that no caller has waited for. While appends go to the
// journal, the next write to return it might be a vote, just when the cluster needs this node.
func (s *DB) BackgroundError() error {
	if !s.mu.TryRLock() { // the file is being replaced
		return nil
	}
	defer s.mu.RUnlock()
	if err := s.bolt.unreported.Load(); err != nil {
		return *err
	}
	return nil
}

// Close moves the journal's entries to raft.db, unless a write has failed, and closes the files.
func (s *DB) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lost == nil && !s.HasJournal() { // closing a journal stores a variable, and so the digest
		s.bolt.updateDigest()
	}
	return errors.Join(s.log().close(s.lost == nil), s.bolt.Close())
}
