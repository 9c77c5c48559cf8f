package raftstore

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A boltStore adds checksums to a raft-boltdb store. It is safe for concurrent use.
type boltStore struct {
	store      *raftboltdb.BoltStore
	behind     sync.WaitGroup                    // digests that are stored in the background
	vars       atomic.Pointer[map[string][]byte] // contents.vars, for readers that must not wait for the disk
	unreported atomic.Pointer[error]             // the error of a digest that was stored in the background
	bytesRead  atomic.Int64                      // of entries, since pages were last released

	mu       sync.Mutex // held during writes
	contents *contents  // guarded by mu
	digested uint64     // the last transaction that has stored a digest; guarded by mu
	failed   error      // the first write error, after which the contents are unknown; guarded by mu
}

func boltOptions(path string) raftboltdb.Options {
	isScratch := durable.IsScratch(path)
	return raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout:        lockWait,
			FreelistType:   bbolt.FreelistMapType,
			NoFreelistSync: true, // the freelist is rebuilt at startup; syncing it would slow every write
			NoSync:         isScratch,
			NoGrowSync:     isScratch,
		},
		NoSync:                  isScratch,
		MsgpackUseNewTimeFormat: true,
	}
}

// openBolt checks and opens an existing file, which may be empty.
func openBolt(path string) (*boltStore, error) {
	c, err := checkFile(path)
	if err != nil {
		return nil, err
	}
	b := &boltStore{contents: c}
	vars := c.vars
	b.vars.Store(&vars)
	if c.fileID == nil {
		c.fileID = make([]byte, 8)
		_, _ = rand.Read(c.fileID) // never fails
		if err := b.count(storeFileID(path, c.fileID)); err != nil {
			return nil, err
		}
	}
	if b.store, err = raftboltdb.New(boltOptions(path)); b.count(err) != nil {
		return nil, err
	}
	if err := b.count(b.setDigest()); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	b.releasePages() // bbolt has visited all of them to rebuild the freelist
	return b, nil
}

func storeFileID(path string, id []byte) error {
	db, err := bbolt.Open(path, 0o600, boltOptions(path).BoltOptions)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucketIfNotExists([]byte(bucketFile))
		if err != nil {
			return err
		}
		return bucket.Put([]byte(keyFileID), id)
	})
	return errors.Join(err, db.Close())
}

// count records the result of one write transaction, whose ID raft-boltdb does not reveal.
func (b *boltStore) count(err error) error {
	b.contents.txid++
	b.failed = err
	return err
}

func (b *boltStore) setDigest() error {
	b.digested = b.contents.txid + 1
	return b.store.Set([]byte(varDigest), b.contents.digest(b.digested))
}

// write runs one transaction, and then stores the digest if withDigest is set.
func (b *boltStore) write(withDigest bool, transaction func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed != nil || b.count(transaction()) != nil || !withDigest {
		return b.failed
	}
	return b.count(b.setDigest())
}

// updateDigest makes the digest apply again after a change of the log. The next write returns its error.
func (b *boltStore) updateDigest() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed == nil && b.digested != b.contents.txid {
		if err := b.count(b.setDigest()); err != nil {
			b.unreported.Store(&err)
		}
	}
}

func (b *boltStore) Close() error {
	b.behind.Wait()
	return b.store.Close()
}

func (b *boltStore) FirstIndex() (uint64, error) { return b.store.FirstIndex() }

func (b *boltStore) LastIndex() (uint64, error) { return b.store.LastIndex() }

func (b *boltStore) GetLog(index uint64, log *raft.Log) error {
	*log = raft.Log{}
	b.readAhead(index, true)
	switch err := b.store.GetLog(index, log); {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen), errors.Is(err, bolterrors.ErrInvalidMapping):
		return err
	case err != nil || log.Index != index || !stripTrailer(log):
		return fmt.Errorf("entry %d in %s: %w", index, fileName, ErrDamaged)
	}
	b.countRead(len(log.Data))
	return nil
}

// releaseAfter is how many bytes of entries are read before the file's pages are released.
const releaseAfter = 1 << 20

// countRead keeps a pass over the log, at startup or for a lagging follower, from leaving the whole
// file resident. It never waits for a write.
func (b *boltStore) countRead(size int) {
	if b.bytesRead.Add(int64(size)) >= releaseAfter && b.mu.TryLock() {
		defer b.mu.Unlock()
		b.bytesRead.Store(0)
		b.releasePages()
	}
}

func (b *boltStore) StoreLog(log *raft.Log) error { return b.StoreLogs([]*raft.Log{log}) }

func (b *boltStore) StoreLogs(logs []*raft.Log) error {
	return b.write(false, func() error {
		stored := make([]*raft.Log, len(logs))
		for i, log := range logs {
			stored[i] = withTrailer(*log)
			b.contents.addEntry(log.Index, stored[i].Extensions, len(log.Data))
		}
		return b.store.StoreLogs(stored)
	})
}

func (b *boltStore) DeleteRange(first, last uint64) error {
	return b.write(false, func() error {
		b.contents.removeEntries(first, last)
		return b.store.DeleteRange(first, last)
	})
}

// beyondStep is how many entries beyond visits before it lets writes pass.
const beyondStep = 1 << 16

// beyond returns the highest index from which the entries exceed limit bytes, or 0. A gap ends the search.
func (b *boltStore) beyond(limit uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	last, err := b.LastIndex()
	if err != nil {
		return 0
	}
	for index, size := last, uint64(0); ; index-- {
		entry, ok := b.contents.entries[index]
		if !ok {
			return 0
		}
		size += uint64(entry.size)
		if size > limit {
			return index
		}
		if index%beyondStep == 0 {
			b.mu.Unlock()
			runtime.Gosched()
			b.mu.Lock()
		}
	}
}

// database returns bbolt's handle, which raft-boltdb does not expose.
func (b *boltStore) database() *bbolt.DB {
	return (*bbolt.DB)(reflect.ValueOf(b.store).Elem().FieldByName("conn").Convert(reflect.TypeFor[*bbolt.DB]()).UnsafePointer())
}

// Set appends the digest to the variables of an election, which has no time for more transactions.
func (b *boltStore) Set(name, value []byte) error {
	inElection := slices.Contains([]string{consensus.VarTerm, consensus.VarVoteTerm, consensus.VarVoteCandidate}, string(name))
	return b.write(!inElection, func() error {
		next, stored := *b.contents, value
		next.vars = maps.Clone(next.vars)
		next.vars[string(name)] = bytes.Clone(value)
		if inElection {
			b.digested = next.txid + 1
			stored = slices.Concat(value, next.digest(b.digested))
		}
		err := b.store.Set(name, stored)
		if err == nil {
			b.contents.vars = next.vars
			b.vars.Store(&next.vars)
		}
		return err
	})
}

// variables returns a verified copy of the variables, so that damage to the open file cannot change a
// vote. The caller must not change it.
func (b *boltStore) variables() map[string][]byte { return *b.vars.Load() }
