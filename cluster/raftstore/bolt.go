package raftstore

import (
	"bytes"
	"errors"
	"maps"
	"sync"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// errNotFound is returned for a variable that was never set. Raft compares the text.
var errNotFound = errors.New("not found")

// A boltStore is one open bbolt file with log entries and variables. It is safe for concurrent use,
// except for concurrent writes of the same variable.
type boltStore struct {
	db *bbolt.DB

	mu sync.Mutex
	// vars is a verified copy of the variables, so that damage to the open file cannot change a vote.
	// Guarded by mu.
	vars map[string][]byte
}

func boltOptions() *bbolt.Options {
	return &bbolt.Options{
		Timeout:        lockWait,
		FreelistType:   bbolt.FreelistMapType,
		NoFreelistSync: true, // the freelist is rebuilt at startup; syncing it would slow every write
		NoSync:         false,
	}
}

// openBolt checks and opens an existing file, which may be empty.
func openBolt(path string) (*boltStore, error) {
	c, err := checkFile(path)
	if err != nil {
		return nil, err
	}
	db, err := bbolt.Open(path, 0o600, boltOptions())
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range []string{bucketLogs, bucketVars, bucketDigest} {
			if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
				return err
			}
		}
		return putDigest(tx, c.digest)
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &boltStore{db: db, vars: c.vars}, nil
}

func putDigest(tx *bbolt.Tx, digest uint32) error {
	return tx.Bucket([]byte(bucketDigest)).Put([]byte(keyDigest), encodeDigest(uint64(tx.ID()), digest))
}

// A change is a bucket in a write transaction, with the file's digest.
type change struct {
	bucket *bbolt.Bucket
	digest uint32
}

func (c *change) put(key, value []byte) error {
	if found, old := c.bucket.Cursor().Seek(key); bytes.Equal(found, key) {
		c.digest -= recordSum(key, old)
	}
	c.digest += recordSum(key, value)
	return c.bucket.Put(key, value)
}

// update changes a bucket and the digest in one transaction.
func (b *boltStore) update(bucket string, do func(*change) error) error {
	return b.db.Update(func(tx *bbolt.Tx) error {
		stored := tx.Bucket([]byte(bucketDigest)).Get([]byte(keyDigest))
		if len(stored) != digestSize {
			return ErrDamaged
		}
		c := change{tx.Bucket([]byte(bucket)), bigEndian.Uint32(stored[8:])}
		if err := do(&c); err != nil {
			return err
		}
		return putDigest(tx, c.digest)
	})
}

func (b *boltStore) Close() error { return b.db.Close() }

func (b *boltStore) FirstIndex() (uint64, error) { return b.indexAt((*bbolt.Cursor).First) }

func (b *boltStore) LastIndex() (uint64, error) { return b.indexAt((*bbolt.Cursor).Last) }

func (b *boltStore) indexAt(move func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = b.db.View(func(tx *bbolt.Tx) error {
		if key, _ := move(tx.Bucket([]byte(bucketLogs)).Cursor()); key != nil {
			index = bigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

func (b *boltStore) GetLog(index uint64, log *raft.Log) error {
	return b.db.View(func(tx *bbolt.Tx) error {
		value := tx.Bucket([]byte(bucketLogs)).Get(indexKey(index))
		if value == nil {
			return raft.ErrLogNotFound
		}
		return decodeLog(index, value, log)
	})
}

func (b *boltStore) StoreLog(log *raft.Log) error { return b.StoreLogs([]*raft.Log{log}) }

func (b *boltStore) StoreLogs(logs []*raft.Log) error {
	return b.update(bucketLogs, func(c *change) error {
		for _, log := range logs {
			value, err := encodeLog(log)
			if err != nil {
				return err
			}
			if err := c.put(indexKey(log.Index), value); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *boltStore) DeleteRange(first, last uint64) error {
	return b.update(bucketLogs, func(c *change) error {
		cursor := c.bucket.Cursor()
		for key, value := cursor.Seek(indexKey(first)); key != nil && bigEndian.Uint64(key) <= last; key, value = cursor.Seek(key) {
			c.digest -= recordSum(key, value)
			if err := cursor.Delete(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *boltStore) Set(name, value []byte) error {
	if err := b.update(bucketVars, func(c *change) error { return c.put(name, value) }); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.vars[string(name)] = bytes.Clone(value)
	return nil
}

// variables returns all variables. The caller must not change their values.
func (b *boltStore) variables() map[string][]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.vars)
}
