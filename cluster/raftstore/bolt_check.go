package raftstore

import (
	"fmt"
	"os"

	"github.com/kmsd/kmsd/internal/sys/boltcheck"
)

// ErrDamaged is returned by Open if raft.db or its journal is corrupt, or one lacks the other, and by
// GetLog for a corrupt entry.
var ErrDamaged = boltcheck.ErrDamaged

// checkFile verifies the file's structure and its digest.
func checkFile(path string) (*contents, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	c := &contents{txid: 1, vars: map[string][]byte{}, entries: map[uint64]entrySummary{}} // as bbolt initializes a file
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return c, err
	}
	c.txid, err = boltcheck.Walk(f, info.Size(), c.visit)
	if err != nil {
		return nil, err
	}
	if !c.matches() {
		return nil, fmt.Errorf("%w: its checksum does not match", ErrDamaged)
	}
	return c, boltcheck.CheckLastCommit(f)
}

func (c *contents) visit(path []string, key, value []byte) error {
	isBucket := func(name string) bool { return len(path) == 0 && value == nil && string(key) == name }
	isIn := func(bucket string) bool { return len(path) == 1 && value != nil && path[0] == bucket }
	switch {
	case isIn(bucketLogs) && len(key) == 8:
		c.addEntry(bigEndian.Uint64(key), value, len(value))
	case isIn(bucketVars):
		c.addVariable(string(key), value)
	case isIn(bucketFile) && len(value) == 8:
		c.fileID = value
	case !isBucket(bucketFile) && !isBucket(bucketLogs) && !isBucket(bucketVars):
		return fmt.Errorf("%w: it has an unknown record", ErrDamaged)
	}
	return nil
}
