package fsm

import (
	"bytes"
	"slices"
	"strings"
)

// root is one state of the machine. A published root, and everything that it refers to,
// never changes.
type root struct {
	index uint64 // of the last log entry that the state includes
	time  int64  // milliseconds since 1970; the greatest that was applied
	// floor is the index of the snapshot that the tables were loaded from. They have no trace of
	// earlier deletions, so a missing record counts as changed at floor.
	floor   uint64
	seed    [seedSize]byte
	tables  [tableCount]*table
	indexes [indexCount]*table
	stored  byteUsage
	check   *checkpoint
	// settings is the only record of table config, or nil before Genesis. It is cached here because
	// every request reads it.
	settings *Config
	// restored caches Cluster.Restored, because every read depends on it.
	restored uint64
	// revoked is the index of the last change to the sessions' epoch or the backup recipients. These
	// share their record with bookkeeping. Like a deletion, it leaves no trace before floor.
	revoked uint64
	// staged holds the records of table staged, decoded into tables, or nil if there are none. Like
	// the ordered indexes, it is derived and not written to snapshots.
	staged *root
}

// idBuffer is large enough for seed ‖ ID, so that IDs of typical length need no allocation.
type idBuffer [seedSize + 336]byte

// seeded appends seed ‖ parts, joined with slashes, to b.
func (r *root) seeded(b []byte, parts ...string) []byte {
	return appendJoined(append(b, r.seed[:]...), parts...)
}

// find looks up an ID. seeded is seed ‖ ID. The record may be packed. If there is none, find
// returns the index of the last change to the shard where it would be.
func (r *root) find(t *table, seeded []byte) (rec record, mod uint64, ok bool) {
	s := slotOf(seeded)
	l := t.at(s)
	i, ok := l.search(s, seeded[seedSize:])
	if !ok {
		return nil, max(l.lastMod(), r.floor), false
	}
	return l.recs[i], l.recs[i].mod(), true
}

// get returns a record of a table, or nil.
func (r *root) get(table uint8, parts ...string) record {
	return unpacked(r.getStored(table, parts...))
}

// getStored is like get, but does not unpack the record.
func (r *root) getStored(table uint8, parts ...string) record {
	var buf idBuffer
	rec, _, _ := r.find(r.tables[table], r.seeded(buf[:0], parts...))
	return rec
}

// owned returns an owner's ordered index, or nil, and the log index of its last change. That index
// is at least floor, because a record may have been deleted earlier.
func (r *root) owned(index uint8, owner ...string) (*ordered, uint64) {
	var buf idBuffer
	rec, mod, _ := r.find(r.indexes[index], r.seeded(buf[:0], owner...))
	return orderedOf(rec), max(mod, r.floor)
}

// state is the root that is being built. Only the applying goroutine uses it.
type state struct {
	root
	epoch uint64
	kinds kinds
	// scratch holds the encoding of a record while its checksum is computed.
	scratch bytes.Buffer
}

// freeze returns the state as an immutable root. Later changes copy the nodes that they modify.
func (s *state) freeze() *root {
	r := s.root
	s.epoch++
	return &r
}

// put writes a copy of rec with index as its ModIndex, and updates the ordered indexes. It copies
// because rec is often a field of a decoded command, which the table would otherwise keep in
// memory.
func (s *state) put(table uint8, index uint64, rec record) {
	rec = collections[table].clone(rec)
	rec.setModIndex(index)
	s.load(table, index, rec)
}

// load is like put, but stores rec itself and keeps its ModIndex.
func (s *state) load(table uint8, index uint64, rec record) (replaced bool) {
	b := rec.appendID(s.seeded(make([]byte, 0, 96)))
	stored, old := s.store(table, index, rec, b, slotOf(b))
	s.tables[table].checksums += checksumOf(&s.scratch, stored) - checksumOf(&s.scratch, old)
	s.reindex(table, index, old, unpacked(rec), stored)
	return old != nil
}

// store puts a record into its table without updating the indexes and checksums. It returns the record
// in its stored form, and the record that it replaces. seeded is seed ‖ ID.
func (s *state) store(table uint8, index uint64, rec record, seeded []byte, at slot) (stored, old record) {
	stored = s.packed(rec)
	s.tables[table], old = s.tables[table].put(s.epoch, index, at, seeded[seedSize:], stored)
	s.meter(old, -1, index)
	s.meter(rec, 1, index)
	switch rec := rec.(type) {
	case *Config:
		s.settings = rec
	case *Cluster:
		s.restored = rec.Restored
		if before, ok := old.(*Cluster); ok && rec.revokes(before) {
			s.revoked = index
		}
	case *stagedPart:
		s.stage(rec)
	}
	return stored, old
}

// drop removes rec, which must be in the state.
func (s *state) drop(table uint8, index uint64, rec record) {
	var buf idBuffer
	b := rec.appendID(s.seeded(buf[:0]))
	t, old := s.tables[table].drop(s.epoch, index, slotOf(b), b[seedSize:])
	t.checksums -= checksumOf(&s.scratch, old)
	s.tables[table] = t
	s.meter(old, -1, index)
	s.reindex(table, index, old, nil, nil)
}

// reindex replaces the index entries of old with those of rec. Either may be nil. stored is the
// stored form of rec.
func (s *state) reindex(table uint8, index uint64, old, rec, stored record) {
	indexEntries := collections[table].indexEntries
	if indexEntries == nil {
		return
	}
	var removed, added []indexEntry
	if old != nil {
		removed = indexEntries(unpacked(old))
	}
	if rec != nil {
		added = indexEntries(rec)
	}
	for _, p := range added {
		weight, stays := weightAt(removed, p)
		if !p.keyOnly || !stays || weight != p.weight {
			s.addIndexEntry(p, s.ownerSlot(p), index, stored, p.weight-weight)
		}
	}
	for _, p := range removed {
		if !slices.ContainsFunc(added, p.same) {
			s.removeIndexEntry(p, index)
		}
	}
}

// weightAt returns the weight of p in indexEntries, and whether it was found.
func weightAt(indexEntries []indexEntry, p indexEntry) (int, bool) {
	if i := slices.IndexFunc(indexEntries, p.same); i >= 0 {
		return indexEntries[i].weight, true
	}
	return 0, false
}

// ownerSlot returns the slot of an entry's owner in its index.
func (r *root) ownerSlot(p indexEntry) slot {
	var buf idBuffer
	return slotOf(r.seeded(buf[:0], p.owner))
}

// addIndexEntry adds or replaces a record's index entry. at is the slot of the entry's owner.
func (s *state) addIndexEntry(p indexEntry, at slot, index uint64, rec record, weight int) {
	if p.keyOnly {
		rec = nil
	}
	var buf idBuffer
	owner := append(buf[:0], p.owner...)
	existing := s.indexes[p.index].get(at, owner)
	if single := asSingleton(p.index, rec); single != nil && (existing == nil || isSingletonAt(existing, p.key)) {
		s.indexes[p.index], _ = s.indexes[p.index].put(s.epoch, index, at, owner, single)
		return
	}
	o := s.mutableOrdered(p, at, index, existing)
	o.tree.Set(p.key, rec)
	s.addWeight(p, o, weight, index)
}

// addWeight changes the count of p's owner. The count of a key's aliases also determines its share of the byte quotas.
func (s *state) addWeight(p indexEntry, o *ordered, weight int, index uint64) {
	if p.index == aliasesByKey {
		account, _, _ := strings.Cut(p.owner, "/")
		s.addUsage(account, byteSum{keys: aliasBytes(o.weight+weight) - aliasBytes(o.weight)}, index)
	}
	o.weight += weight
}

// removeIndexEntry removes an index entry. Removing an owner's last entry also removes the owner.
func (s *state) removeIndexEntry(p indexEntry, index uint64) {
	at, owner := s.ownerSlot(p), []byte(p.owner)
	if existing := s.indexes[p.index].get(at, owner); !isSingletonAt(existing, p.key) {
		o := s.mutableOrdered(p, at, index, existing)
		o.tree.Delete(p.key)
		s.addWeight(p, o, -p.weight, index)
		if o.tree.Len() > 0 {
			return
		}
	}
	s.indexes[p.index], _ = s.indexes[p.index].drop(s.epoch, index, at, owner)
}

// mutableOrdered returns the owner's index for modification. existing is the record that the index
// currently stores for the owner.
func (s *state) mutableOrdered(p indexEntry, at slot, index uint64, existing record) *ordered {
	o := orderedOf(existing).mutable(s.epoch, index, p.owner)
	if record(o) != existing {
		s.indexes[p.index], _ = s.indexes[p.index].put(s.epoch, index, at, []byte(p.owner), o)
	}
	return o
}
