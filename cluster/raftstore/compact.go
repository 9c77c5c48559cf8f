package raftstore

// Appends and votes wait for a deletion, so a compaction is divided into steps.
const (
	// StepEntries is how many entries one step deletes at most. It is twice as many as one append adds, so
	// that a compaction keeps up where both take as long as their syncs.
	StepEntries = 512
	// stepBytes ends a step early.
	stepBytes = 16 << 20
)

// PrepareStep returns the last entry of the first step of deleting the entries from first to last.
//
// It also brings the pages that the step will visit into the page cache, while appends continue. The oldest
// entries are the likeliest to have left the cache. Errors are left to the deletion.
func (s *DB) PrepareStep(first, last uint64) (end uint64) {
	last = min(last, first+StepEntries-1)
	size := 0
	for end = first; ; end++ {
		_ = s.use(func(b *boltStore) error {
			size += b.readAhead(end, false)
			return nil
		})
		if end >= last || size >= stepBytes {
			return end
		}
	}
}
