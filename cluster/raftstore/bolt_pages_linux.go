package raftstore

import (
	"reflect"
	"syscall"
)

// releasePages removes the file's pages from the process's resident memory. They stay in the page
// cache until the kernel needs the space. Reads may run meanwhile, but no write, which could move
// the mapping.
func (b *boltStore) releasePages() {
	_ = syscall.Madvise(b.mapping(), syscall.MADV_DONTNEED) // a failure only leaves them resident
}

// mapping returns bbolt's read-only mapping of the file, which raft-boltdb does not expose. It
// returns nil if the file is closed, or if another version of the libraries lacks the fields.
func (b *boltStore) mapping() []byte {
	v := reflect.ValueOf(b.store)
	for _, field := range []string{"conn", "dataref"} {
		if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
			return nil
		}
		v = v.FieldByName(field)
	}
	if !v.IsValid() || v.Type() != reflect.TypeFor[[]byte]() {
		return nil
	}
	return v.Bytes()
}
