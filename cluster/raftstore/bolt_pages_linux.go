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

// mapping returns bbolt's private, read-only mapping of the file. It returns nil if the file is closed.
func (b *boltStore) mapping() []byte {
	return reflect.ValueOf(b.database()).Elem().FieldByName("dataref").Bytes()
}
