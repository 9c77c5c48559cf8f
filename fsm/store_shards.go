package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync/atomic"
)

// fanout is the width of both levels: a table has 128 groups of 128 leaves. At
// 1,000,000 records a leaf holds about 61, and a write copies three small
// arrays instead of one of 16,384 pointers.
const fanout = 128

// seedSize is the length, in bytes, of the secret that is hashed before an ID.
const seedSize = 16

// record is a row of a table. It is immutable once it is published.
type record interface {
	appendID(dst []byte) []byte // its ID within its table
	mod() uint64
	setModIndex(index uint64)
}

// Versioned is embedded by every record.
type Versioned struct {
	// ModIndex is the log index of the command that wrote the record.
	ModIndex uint64 `cbor:"0,keyasint,omitempty"`
}

func (v *Versioned) mod() uint64              { return v.ModIndex }
func (v *Versioned) setModIndex(index uint64) { v.ModIndex = index }

// table, group and leaf are the copy-on-write levels. A node with the state's epoch belongs to the
// change that is being built, and is modified in place. All other nodes are shared with readers,
// and are copied first. mod is the index of the last command that wrote below the node. digest
// caches the hash of the subtree. It is filled only on nodes of frozen roots, which never change.
type (
	table struct {
		epoch, mod uint64
		count      int
		checksums  uint64 // see store_checksum.go; 0 in an index
		groups     [fanout]*group
		digest     atomic.Pointer[[32]byte]
	}
	group struct {
		epoch, mod uint64
		leaves     [fanout]*leaf
		digest     atomic.Pointer[[32]byte]
	}
	leaf struct {
		epoch, mod uint64
		recs       []record // sorted by ID, except in indexes that use singletons
		hashTags   []uint32 // the records' slot.hashTag values, in the same order
		digest     atomic.Pointer[[32]byte]
	}
)

// slot locates the leaf of an ID, using 14 bits of SHA-256(seed ‖ ID). Tenants choose some IDs,
// but without the seed they cannot choose the slot, so they cannot flood one leaf.
type slot struct {
	group, leaf uint8
	// hashTag holds 32 further bits of the hash. A leaf finds a record by it, so that tables need
	// not store IDs separately from their records.
	hashTag uint32
}

// slotOf hashes seeded, which is seed ‖ ID.
func slotOf(seeded []byte) slot {
	h := sha256.Sum256(seeded)
	return slot{h[0] & (fanout - 1), h[1] & (fanout - 1), binary.BigEndian.Uint32(h[2:])}
}

// at returns the leaf of a slot; nil means an empty leaf.
func (t *table) at(s slot) *leaf {
	if t == nil || t.groups[s.group] == nil {
		return nil
	}
	return t.groups[s.group].leaves[s.leaf]
}

// get returns the record with an ID, whose slot is s, or nil.
func (t *table) get(s slot, id []byte) record {
	l := t.at(s)
	if i, ok := l.search(s, id); ok {
		return l.recs[i]
	}
	return nil
}

// search returns the position of the record with an ID, whose slot is s.
func (l *leaf) search(s slot, id []byte) (int, bool) {
	if l == nil {
		return 0, false
	}
	for i, hashTag := range l.hashTags {
		if hashTag == s.hashTag && compareID(l.recs[i], id) == 0 {
			return i, true
		}
	}
	return 0, false
}

// compareID compares a record's ID with id. It does not allocate for the most common record types.
func compareID(rec record, id []byte) int {
	var buf [128]byte // append allocates for longer IDs
	var own []byte
	switch rec := rec.(type) { // a call through the interface would move buf to the heap
	case *packedKey:
		own = rec.appendID(buf[:0])
	case *packedMaterial:
		own = rec.appendID(buf[:0])
	case singletonMaterial:
		own = rec.appendID(buf[:0])
	case *Alias:
		own = rec.appendID(buf[:0])
	case singletonAlias:
		own = rec.appendID(buf[:0])
	case *tagSet:
		own = rec.appendID(buf[:0])
	case *packedTag:
		own = rec.appendID(buf[:0])
	case *packedUsage:
		own = rec.appendID(buf[:0])
	case *policy:
		own = rec.appendID(buf[:0])
	case *AccessKey:
		own = rec.appendID(buf[:0])
	case *Identity:
		own = rec.appendID(buf[:0])
	case *Account:
		own = rec.appendID(buf[:0])
	case *Parameter:
		own = rec.appendID(buf[:0])
	case *ParameterVersion:
		own = rec.appendID(buf[:0])
	case *KMIPObject:
		own = rec.appendID(buf[:0])
	case *ordered:
		own = rec.appendID(buf[:0])
	default:
		own = rec.appendID(nil)
	}
	return bytes.Compare(own, id)
}

// after returns the position at which to insert a new ID.
func (l *leaf) after(id []byte) int {
	lo, hi := 0, len(l.recs)
	if hi > 0 && compareID(l.recs[hi-1], id) < 0 { // always true while a snapshot is loaded
		return hi
	}
	for lo < hi {
		if mid := int(uint(lo+hi) / 2); compareID(l.recs[mid], id) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

func (l *leaf) lastMod() uint64 {
	if l == nil {
		return 0
	}
	return l.mod
}

func (t *table) mutable(epoch, index uint64) *table {
	if t == nil {
		t = &table{epoch: epoch}
	} else if t.epoch != epoch {
		t = &table{epoch: epoch, count: t.count, checksums: t.checksums, groups: t.groups}
	}
	t.mod = index
	return t
}

func (g *group) mutable(epoch, index uint64) *group {
	if g == nil {
		g = &group{epoch: epoch}
	} else if g.epoch != epoch {
		g = &group{epoch: epoch, leaves: g.leaves}
	}
	g.mod = index
	return g
}

// mutable returns the leaf for modification. A copy has capacity for one more entry.
func (l *leaf) mutable(epoch, index uint64) *leaf {
	if l == nil {
		l = &leaf{epoch: epoch}
	} else if l.epoch != epoch {
		l = &leaf{epoch: epoch, recs: withCapacity(l.recs, 1), hashTags: withCapacity(l.hashTags, 1)}
	}
	l.mod = index
	return l
}

// withCapacity returns a copy of a slice with capacity for n more elements.
func withCapacity[E any](old []E, n int) []E {
	return append(make([]E, 0, len(old)+n), old...)
}

// put stores rec under the given ID. It returns the table to use from then on, and the record that
// was replaced.
func (t *table) put(epoch, index uint64, s slot, id []byte, rec record) (*table, record) {
	t, l := t.mutableLeaf(epoch, index, s)
	if i, found := l.search(s, id); found {
		old := l.recs[i]
		l.recs[i] = rec
		return t, old
	}
	if len(l.recs) == cap(l.recs) { // append would double it, and most of that would stay empty
		extra := 1 + len(l.recs)/8
		l.recs, l.hashTags = withCapacity(l.recs, extra), withCapacity(l.hashTags, extra)
	}
	i := len(l.recs)
	if _, single := rec.(singleton); !single { // indexes with singletons are never read in order
		i = l.after(id)
	}
	l.recs, l.hashTags = slices.Insert(l.recs, i, rec), slices.Insert(l.hashTags, i, s.hashTag)
	t.count++
	return t, nil
}

// drop removes the record with the given ID, which must be present.
func (t *table) drop(epoch, index uint64, s slot, id []byte) (*table, record) {
	t, l := t.mutableLeaf(epoch, index, s)
	i, found := l.search(s, id)
	if !found {
		panic("kmsd: dropping a record that is not there")
	}
	old := l.recs[i]
	l.recs, l.hashTags = slices.Delete(l.recs, i, i+1), slices.Delete(l.hashTags, i, i+1)
	t.count--
	return t, old
}

func (t *table) mutableLeaf(epoch, index uint64, s slot) (*table, *leaf) {
	t = t.mutable(epoch, index)
	g := t.groups[s.group].mutable(epoch, index)
	t.groups[s.group] = g
	l := g.leaves[s.leaf].mutable(epoch, index)
	g.leaves[s.leaf] = l
	return t, l
}

// each calls yield for every record in the order of slots and, within a slot, of IDs, until yield
// returns false.
func (t *table) each(yield func(record) bool) {
	t.eachStored(func(rec record) bool { return yield(unpacked(rec)) })
}

// eachStored is like each, but yields the records in their stored form, without unpacking them.
func (t *table) eachStored(yield func(record) bool) {
	if t == nil {
		return
	}
	for _, g := range t.groups {
		if g == nil {
			continue
		}
		for _, l := range g.leaves {
			if l == nil {
				continue
			}
			for _, rec := range l.recs {
				if !yield(rec) {
					return
				}
			}
		}
	}
}

func (t *table) size() int {
	if t == nil {
		return 0
	}
	return t.count
}
