package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// A boltStore adds checksums to a raft-boltdb store. It is safe for concurrent use.
type boltStore struct {
	store *raftboltdb.BoltStore

	mu       sync.Mutex // held during writes
	contents *contents  // guarded by mu
	failed   error      // the first write error, after which the contents are unknown; guarded by mu
}

func boltOptions(path string) raftboltdb.Options {
	return raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout:        lockWait,
			FreelistType:   bbolt.FreelistMapType,
			NoFreelistSync: true, // the freelist is rebuilt at startup; syncing it would slow every write
		},
		NoSync:                  false,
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
	if !c.marked {
		if err := b.count(markFile(path)); err != nil {
			return nil, err
		}
	}
	if b.store, err = raftboltdb.New(boltOptions(path)); b.count(err) != nil {
		return nil, err
	}
	if err := b.storeDigest(); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// markFile creates bucketMark, and discards a digest that was copied from another file.
func markFile(path string) error {
	db, err := bbolt.Open(path, 0o600, boltOptions(path).BoltOptions)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists([]byte(bucketMark))
		if vars := tx.Bucket([]byte(bucketVars)); err == nil && vars != nil {
			err = vars.Delete([]byte(varDigest))
		}
		return err
	})
	return errors.Join(err, db.Close())
}

// count records the result of one write transaction, whose ID raft-boltdb does not reveal.
func (b *boltStore) count(err error) error {
	b.contents.txid++
	b.failed = err
	return err
}

func (b *boltStore) storeDigest() error {
	return b.count(b.store.Set([]byte(varDigest), b.contents.digest(b.contents.txid+1)))
}

// write runs one transaction, and then stores the digest if withDigest is set.
func (b *boltStore) write(withDigest bool, transaction func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed != nil || b.count(transaction()) != nil || !withDigest {
		return b.failed
	}
	return b.storeDigest()
}

func (b *boltStore) Close() error { return b.store.Close() }

func (b *boltStore) FirstIndex() (uint64, error) { return b.store.FirstIndex() }

func (b *boltStore) LastIndex() (uint64, error) { return b.store.LastIndex() }

func (b *boltStore) GetLog(index uint64, log *raft.Log) error {
	*log = raft.Log{}
	switch err := b.store.GetLog(index, log); {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen), errors.Is(err, bolterrors.ErrInvalidMapping):
		return err
	case err != nil || log.Index != index || !stripTrailer(log):
		return fmt.Errorf("entry %d in %s: %w", index, fileName, ErrDamaged)
	}
	return nil
}

func (b *boltStore) StoreLog(log *raft.Log) error { return b.StoreLogs([]*raft.Log{log}) }

func (b *boltStore) StoreLogs(logs []*raft.Log) error {
	return b.write(true, func() error {
		stored := make([]*raft.Log, len(logs))
		for i, log := range logs {
			stored[i] = withTrailer(*log)
			b.contents.addEntry(log.Index, stored[i].Extensions)
		}
		return b.store.StoreLogs(stored)
	})
}

func (b *boltStore) DeleteRange(first, last uint64) error {
	return b.write(true, func() error {
		b.contents.removeEntries(first, last)
		return b.store.DeleteRange(first, last)
	})
}

func (b *boltStore) Set(name, value []byte) error { return b.set(name, value, true) }

// set can save the digest's transaction if another write follows at once.
func (b *boltStore) set(name, value []byte, withDigest bool) error {
	return b.write(withDigest, func() error {
		err := b.store.Set(name, value)
		if err == nil {
			b.contents.vars[string(name)] = bytes.Clone(value)
		}
		return err
	})
}

// variables returns a verified copy of the variables, so that damage to the open file cannot change a
// vote. The caller must not change their values.
func (b *boltStore) variables() map[string][]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.contents.vars)
}
