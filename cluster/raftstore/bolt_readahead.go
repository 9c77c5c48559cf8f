package raftstore

import "go.etcd.io/bbolt"

// bbolt turns off the kernel's read-ahead, so it reads a file that has left the page cache one page at a time. A
// disk with 500 IOPS then delivers 2 MB/s, which is too slow to compact the log, or for a follower to catch up.
const (
	// Small entries that were appended together mostly lie on consecutive pages. One in runEntries therefore
	// requests the next runBytes of the file.
	runEntries = 32
	runBytes   = 128 << 10
)

// readAhead reads the pages that lead to an entry, and returns its size. A large entry's own pages are requested
// only if withData is set, because a deletion does not need them. It ignores errors. Each entry has its own
// transaction, because a write that enlarges the file waits for all open ones.
func (b *boltStore) readAhead(index uint64, withData bool) (size int) {
	_ = b.database().View(func(tx *bbolt.Tx) error {
		value := tx.Bucket([]byte(bucketLogs)).Get(bigEndian.AppendUint64(nil, index))
		size = len(value)
		switch {
		case size > pageSize && withData:
			b.requestPages(value, size)
		case size <= pageSize && index%runEntries == 0:
			b.requestPages(value, runBytes)
		}
		return nil
	})
	return size
}
