package raftstore

// releasePages does nothing, because MADV_DONTNEED is only a hint on macOS.
func (b *boltStore) releasePages() {}

// requestPages does nothing, because servers run on Linux.
func (b *boltStore) requestPages([]byte, int) {}
