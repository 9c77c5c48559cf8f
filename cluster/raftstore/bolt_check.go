package raftstore

import (
	"bytes"
	"fmt"
	"os"

	"github.com/kmsd/kmsd/internal/boltcheck"
)

// ErrDamaged is returned by Open if raft.db or its journal is corrupt, or one lacks the other, and by
// GetLog for a corrupt entry.
var ErrDamaged = boltcheck.ErrDamaged

// contents is what checkFile finds in raft.db.
type contents struct {
	vars      map[string][]byte
	digest    uint32
	hasDigest bool   // the file has that bucket
	stored    []byte // the value in it
}

// checkFile verifies the file's structure and its digest.
func checkFile(path string) (*contents, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	c := &contents{vars: map[string][]byte{}}
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return c, err
	}
	txid, err := boltcheck.Walk(f, info.Size(), c.visit)
	if err != nil {
		return nil, err
	}
	if c.hasDigest && !c.matches(txid) {
		return nil, fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	return c, boltcheck.CheckLastCommit(f)
}

func (c *contents) matches(txid uint64) bool {
	if len(c.stored) != digestSize || !hasChecksum(c.stored) {
		return false
	}
	return bigEndian.Uint64(c.stored) < txid || bytes.Equal(c.stored, encodeDigest(txid, c.digest))
}

func (c *contents) visit(path []string, key, value []byte) error {
	isBucket := func(name string) bool { return len(path) == 0 && value == nil && string(key) == name }
	isIn := func(bucket string) bool { return len(path) == 1 && value != nil && path[0] == bucket }
	switch {
	case isIn(bucketLogs) && len(key) == 8:
		c.digest += recordSum(key, value)
	case isIn(bucketVars):
		c.digest += recordSum(key, value)
		c.vars[string(key)] = bytes.Clone(value)
	case isIn(bucketDigest) && string(key) == keyDigest:
		c.stored = value
	case isBucket(bucketDigest):
		c.hasDigest = true
	case !isBucket(bucketLogs) && !isBucket(bucketVars):
		return fmt.Errorf("%w: it has an unknown record", ErrDamaged)
	}
	return nil
}
