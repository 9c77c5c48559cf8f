package fsm

import "runtime"

// A lookup follows about six pointers, and in a large state each is a cache miss that has to wait
// for the previous one. The methods in this file take each step for many keys in one short loop, so
// that the CPU overlaps the misses. The getters then find everything in its cache. Prefetching
// returns nothing, and changes neither the read set nor MaxIndex.

// PrefetchKeys prepares Key and Tags for some keys, and Usage if withUsage is set.
func (v *View) PrefetchKeys(region string, ids []string, withUsage bool) {
	slots := v.root.slotsOf(ids, region)
	v.root.tables[tableKeys].prefetch(slots)
	v.root.tables[tableTags].prefetch(slots)
	if withUsage {
		v.root.tables[tableUsage].prefetch(slots)
	}
}

// PrefetchAliases prepares AppendAliasNames for some keys.
func (v *View) PrefetchAliases(account, region string, ids []string) {
	v.root.indexes[aliasesByKey].prefetch(v.root.slotsOf(ids, account+"/"+region))
}

func (r *root) slotsOf(ids []string, prefix string) []slot {
	sum := 0
	for _, id := range ids {
		sum += firstByte(id)
	}
	runtime.KeepAlive(sum)
	var buf idBuffer
	slots := make([]slot, len(ids))
	for i, id := range ids {
		slots[i] = slotOf(r.seeded(buf[:0], prefix, id))
	}
	return slots
}

func (t *table) prefetch(slots []slot) {
	sum := 0 // uses the loaded values, so that the compiler keeps the loads
	leaves := make([]*leaf, len(slots))
	for i, s := range slots {
		if l := t.at(s); l != nil {
			leaves[i] = l
			sum += len(l.recs) + len(l.hashTags)
		}
	}
	for _, l := range leaves {
		if l != nil && len(l.recs) > 0 && l.recs[0] != nil && l.recs[len(l.recs)-1] != nil {
			sum += int(l.hashTags[0])
		}
	}
	recs := candidates(leaves, slots)
	for _, rec := range recs {
		sum += loadFields(rec)
	}
	for _, rec := range recs {
		sum += loadReferences(rec)
	}
	for _, rec := range recs {
		sum += loadTexts(rec)
	}
	runtime.KeepAlive(sum)
}

// candidates returns the records that have the slots' hash tags.
func candidates(leaves []*leaf, slots []slot) []record {
	recs := make([]record, 0, len(slots))
	for i, l := range leaves {
		for j := range l.records() {
			if l.hashTags[j] == slots[i].hashTag {
				recs = append(recs, l.recs[j])
				break
			}
		}
	}
	return recs
}

// loadFields loads the beginning and the end of a record.
func loadFields(rec record) int {
	switch rec := rec.(type) {
	case *packedKey:
		return int(rec.ModIndex) + int(rec.material[0]) + int(rec.digits[15])
	case *tagSet:
		return int(rec.ModIndex) + len(rec.Tags)
	case *Usage:
		return int(rec.ModIndex) + int(rec.Time)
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
	case *Usage:
		return firstByte(rec.Region) + firstByte(rec.KeyID)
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
