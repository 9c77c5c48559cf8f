package fsm

import "slices"

// A lookup has the IDs that findAll looks for. Its memory is reused for the next IDs.
type lookup struct {
	ids    [][]byte
	slots  []slot
	seeded []byte // the memory of ids
	leaves []*leaf
}

// resized returns a slice of length n, in the memory of s if it fits.
func resized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// findAll looks up many IDs, and returns nil for the missing ones. It reuses the memory of recs.
//
// A lookup follows about six pointers, and in a large state each is a cache miss that has to wait
// for the previous one. findAll first takes each step for all IDs in one short loop, so that the CPU
// overlaps the misses.
func (t *table) findAll(q *lookup, recs []record) []record {
	q.leaves, recs = resized(q.leaves, len(q.ids)), resized(recs, len(q.ids))
	ids, slots, leaves := q.ids, q.slots, q.leaves
	for i, s := range slots {
		leaves[i] = t.at(s)
	}
	prefetchLeaves(leaves)
	for i, l := range leaves {
		recs[i] = l.candidate(slots[i])
	}
	prefetchRecords(recs)
	for i, l := range leaves {
		recs[i] = nil
		if at, ok := l.search(slots[i], ids[i]); ok {
			recs[i] = l.recs[at]
		}
	}
	return recs
}

// candidate returns the first record with the slot's hash tag, or nil.
func (l *leaf) candidate(s slot) record {
	for i := range l.records() {
		if l.hashTags[i] == s.hashTag {
			return l.recs[i]
		}
	}
	return nil
}

// prefetchLeaves returns a sum over the loaded values and is not inlined, so that the compiler keeps
// the loads.
//
//go:noinline
func prefetchLeaves(leaves []*leaf) (sum int) {
	for _, l := range leaves {
		if l != nil {
			sum += len(l.recs) + len(l.hashTags)
		}
	}
	for _, l := range leaves {
		if recs := l.records(); len(recs) > 0 && recs[0] != nil && recs[len(recs)-1] != nil {
			sum += int(l.hashTags[0])
		}
	}
	return sum
}

// prefetchRecords is like prefetchLeaves, for records.
//
//go:noinline
func prefetchRecords(recs []record) (sum int) {
	for _, load := range [...]func(record) int{loadFields, loadReferences, loadTexts} {
		for _, rec := range recs {
			sum += load(rec)
		}
	}
	return sum
}

// loadFields loads the beginning and the end of a record.
func loadFields(rec record) int {
	switch rec := rec.(type) {
	case *packedKey:
		return int(rec.ModIndex) + int(rec.material[0]) + int(rec.digits[15])
	case *tagSet:
		return int(rec.ModIndex) + len(rec.Tags)
	case *packedTag:
		return int(rec.ModIndex) + int(rec.digits[15])
	case *packedUsage:
		return int(rec.ModIndex) + int(rec.key.digits[15])
	case singletonAlias:
		return int(rec.ModIndex) + len(rec.KeyID)
	}
	return 0
}

// loadReferences loads what a record points to.
func loadReferences(rec record) int {
	switch rec := rec.(type) {
	case *packedKey:
		if rec.extra != nil {
			return len(rec.extra.description) + int(rec.extra.period)
		}
	case *tagSet:
		if len(rec.Tags) > 0 {
			return firstByte(rec.Region) + firstByte(rec.KeyID) + len(rec.Tags[0].Key)
		}
	case singletonAlias:
		return firstByte(rec.Account) + firstByte(rec.Region) + firstByte(rec.KeyID) + firstByte(rec.Name)
	}
	return 0
}

// loadTexts loads the texts that are two pointers away from a record.
func loadTexts(rec record) int {
	switch rec := rec.(type) {
	case *packedKey:
		if rec.extra != nil {
			return firstByte(rec.extra.description)
		}
	case *tagSet:
		if len(rec.Tags) > 0 {
			return firstByte(rec.Tags[0].Key) + firstByte(rec.Tags[0].Value)
		}
	}
	return 0
}

func firstByte(s string) int {
	if s == "" {
		return 0
	}
	return int(s[0])
}
