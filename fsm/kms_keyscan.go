package fsm

import "iter"

// These getters serve calls that read very many keys from one View.

// ForgetReads empties the read set, which would otherwise make each read slower than the last.
// MaxIndex does not change. No command may be decided from the View afterward.
func (v *View) ForgetReads() { v.reads = v.reads[:0] }

// CountKeys returns the number of keys that ListKeys lists.
func (v *View) CountKeys(account, region string) int {
	o, mod := v.root.owned(keysByOwner, account, region)
	v.raiseMaxIndex(mod)
	if o == nil {
		return 0
	}
	return o.tree.Len()
}

// KeysWhere is like EachKey, but yields only the keys that match, and allocates nothing for the others.
// match must not keep its argument, which may lack ID and CurrentMaterial.
func (s *Snapshot) KeysWhere(match func(*Key) bool) iter.Seq[*Key] {
	return func(yield func(*Key) bool) {
		var key Key
		s.root.tables[tableKeys].eachStored(func(rec record) bool {
			if p, ok := rec.(*packedKey); ok {
				p.unpackInto(&key, "", "")
			} else {
				key = *rec.(*Key)
			}
			return !match(&key) || yield(unpacked(rec).(*Key))
		})
	}
}

// A KeyBlock reads the records of about a hundred keys that ListKeys has returned, several times
// faster than the View's getters. Its methods take a key's position in the block, and look up their
// kind of record for all keys at the first call. They raise MaxIndex to the last change of any such
// record, and leave the read set incomplete.
type KeyBlock struct {
	view            *View
	account, region string
	ids             []string
	// Keys, tags, uses and the owners of grants have the same IDs, and so the same slots.
	byKey, byAliasOwner, byMaterialOwner lookup
	// Each of these is empty until it is needed.
	keys, tags, usage, grants, aliases, materials []record
	use                                           Usage // the result of Usage
}

// KeyBlock returns an empty block for an account's keys.
func (v *View) KeyBlock(account, region string) *KeyBlock {
	return &KeyBlock{view: v, account: account, region: region}
}

// Reset replaces the block's keys. It keeps the block's memory, so that a scan of many blocks does
// not cause a garbage collection.
func (b *KeyBlock) Reset(ids []string) {
	b.ids, b.byKey.ids = ids, b.byKey.ids[:0]
	b.keys, b.tags, b.usage, b.grants, b.aliases = b.keys[:0], b.tags[:0], b.usage[:0], b.grants[:0], b.aliases[:0]
	b.materials = b.materials[:0]
}

// Key sets key to a key's record. It may leave out CurrentMaterial.
func (b *KeyBlock) Key(i int, key *Key) {
	if p, ok := b.record(&b.keys, b.view.root.tables[tableKeys], i).(*packedKey); ok {
		p.unpackInto(key, b.ids[i], "")
	} else {
		*key = *b.keys[i].(*Key)
	}
}

// Tags is like View.Tags.
func (b *KeyBlock) Tags(i int) []Tag {
	return tagsIn(b.record(&b.tags, b.view.root.tables[tableTags], i))
}

// Usage is like View.Usage, but may leave out EventID and RequestID. The result is valid until the next call.
func (b *KeyBlock) Usage(i int) *Usage {
	switch rec := b.record(&b.usage, b.view.root.tables[tableUsage], i).(type) {
	case *packedUsage:
		b.use = Usage{Versioned: rec.Versioned, Region: b.region, KeyID: b.ids[i], Operation: rec.kind.operation, Time: rec.time}
		return &b.use
	case *Usage:
		return rec
	}
	return nil
}

// HasGrants reports whether a key has any grant.
func (b *KeyBlock) HasGrants(i int) bool {
	return b.record(&b.grants, b.view.root.indexes[grantsByKey], i) != nil
}

// AppendAliasNames appends the names of a key's aliases, in ascending order.
func (b *KeyBlock) AppendAliasNames(names []string, i int) []string {
	if len(b.aliases) == 0 {
		b.locate(&b.byAliasOwner, b.account+"/"+b.region+"/")
		b.aliases = b.findAll(b.view.root.indexes[aliasesByKey], &b.byAliasOwner, b.aliases)
	}
	switch rec := b.aliases[i].(type) {
	case singletonAlias:
		return append(names, rec.Name)
	case *ordered:
		return append(names, rec.tree.Keys()...)
	}
	return names
}

// Rotated returns when a key was rotated to its current material, or 0.
func (b *KeyBlock) Rotated(i int) int64 {
	if len(b.materials) == 0 {
		b.locate(&b.byMaterialOwner, "")
		b.materials = b.findAll(b.view.root.indexes[materialsByKey], &b.byMaterialOwner, b.materials)
	}
	if only, ok := b.materials[i].(singletonMaterial); ok {
		return only.rotated
	}
	key, _ := b.view.Key(b.region, b.ids[i])
	if m, ok := b.view.Material(key.MaterialOwner(), key.CurrentMaterial); ok {
		return m.Rotated
	}
	return 0
}

func (b *KeyBlock) record(found *[]record, t *table, i int) record {
	if len(b.byKey.ids) == 0 {
		b.locate(&b.byKey, b.region+"/")
	}
	if len(*found) == 0 {
		*found = b.findAll(t, &b.byKey, *found)
	}
	return (*found)[i]
}

func (b *KeyBlock) findAll(t *table, q *lookup, recs []record) []record {
	b.view.raiseMaxIndex(max(b.view.root.floor, b.view.root.restored))
	if t != nil {
		b.view.raiseMaxIndex(t.mod)
	}
	return t.findAll(q, recs)
}

// locate sets a lookup to the keys' IDs, each after a prefix.
func (b *KeyBlock) locate(q *lookup, prefix string) {
	prefetchIDs(b.ids)
	size := 0
	for _, id := range b.ids {
		size += seedSize + len(prefix) + len(id)
	}
	q.slots, q.ids, q.seeded = resized(q.slots, len(b.ids)), resized(q.ids, len(b.ids)), resized(q.seeded, size)
	free := q.seeded
	for i, id := range b.ids {
		seeded := append(b.view.root.seeded(free[:0], prefix), id...)
		q.slots[i], q.ids[i], free = slotOf(seeded), seeded[seedSize:], free[len(seeded):]
	}
}

// prefetchIDs is like prefetchLeaves, for the texts of IDs.
//
//go:noinline
func prefetchIDs(ids []string) (sum int) {
	for _, id := range ids {
		sum += firstByte(id)
	}
	return sum
}
