package raftstore

// releasePages does nothing, because MADV_DONTNEED is only a hint on macOS.
func (b *boltStore) releasePages() {}
