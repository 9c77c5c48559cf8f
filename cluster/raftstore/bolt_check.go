package raftstore

import (
	"errors"
	"fmt"
	"runtime/debug"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrDamaged is returned by Open if raft.db or its journal is corrupt, or one lacks the other.
var ErrDamaged = errors.New("the file is damaged")

// boltVars is where raft-boltdb keeps the variables.
const boltVars = "conf"

// readVars collects the variables' names, which raft-boltdb does not list. It also visits every
// page of the file, because a corrupt page would later crash the process, either by a panic in one
// of bbolt's goroutines or by an access beyond the end of the file.
func (s *DB) readVars() (err error) {
	if s.isAbsent() {
		return nil
	}
	db, err := bbolt.Open(s.path, 0, &bbolt.Options{Timeout: lockWait, ReadOnly: true})
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p) // p contains only page numbers and addresses
		}
	}()
	return db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(bucket []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(name, _ []byte) error {
				if string(bucket) == boltVars {
					s.vars[string(name)] = true
				}
				return nil
			})
		})
	})
}
