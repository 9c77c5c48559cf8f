package raftstore

import (
	"os"
	"reflect"
	"syscall"
)

// releasePages removes the file's pages from the process's resident memory. They stay in the page
// cache until the kernel needs the space. Reads may run meanwhile, but no write, which could move
// the mapping.
func (b *boltStore) releasePages() {
	_ = syscall.Madvise(b.mapping(), syscall.MADV_DONTNEED) // a failure only leaves them resident
}

// requestPages asks the kernel to read length bytes from the start of a value, in as few requests as possible. The
// caller must have a transaction open.
func (b *boltStore) requestPages(value []byte, length int) {
	mapping := b.mapping()
	at := int(reflect.ValueOf(value).Pointer() - reflect.ValueOf(mapping).Pointer())
	if at >= 0 && at < len(mapping) { // bbolt copies the values of a very small bucket
		_ = syscall.Madvise(mapping[at-at%os.Getpagesize():min(at+length, len(mapping))], syscall.MADV_WILLNEED) // a hint
	}
}

// mapping returns bbolt's private, read-only mapping of the file. It returns nil if the file is closed.
func (b *boltStore) mapping() []byte {
	return reflect.ValueOf(b.database()).Elem().FieldByName("dataref").Bytes()
}
