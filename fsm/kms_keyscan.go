package fsm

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

// A KeyBlock reads the records of about a hundred keys that ListKeys has returned, several times
// faster than the View's getters. Its methods take a key's position in the block, and look up their
// kind of record for all keys at the first call. They raise MaxIndex to the last change of any such
// record, and add nothing to the read set.
type KeyBlock struct {
	view            *View
	account, region string
	ids             []string
	// Keys, tags, uses and the owners of grants have the same IDs, and so the same slots.
	slots                              []slot
	tableIDs                           [][]byte
	keys, tags, usage, grants, aliases []record
}

// KeyBlock returns a block of an account's keys.
func (v *View) KeyBlock(account, region string, ids []string) *KeyBlock {
	return &KeyBlock{view: v, account: account, region: region, ids: ids}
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
	if s, ok := b.record(&b.tags, b.view.root.tables[tableTags], i).(*tagSet); ok {
		return s.Tags
	}
	return nil
}

// Usage is like View.Usage.
func (b *KeyBlock) Usage(i int) *Usage {
	u, _ := b.record(&b.usage, b.view.root.tables[tableUsage], i).(*Usage)
	return u
}

// HasGrants reports whether a key has any grant.
func (b *KeyBlock) HasGrants(i int) bool {
	return b.record(&b.grants, b.view.root.indexes[grantsByKey], i) != nil
}

// AppendAliasNames appends the names of a key's aliases, in ascending order.
func (b *KeyBlock) AppendAliasNames(names []string, i int) []string {
	if b.aliases == nil {
		slots, owners := b.locate(b.account + "/" + b.region)
		b.aliases = b.findAll(b.view.root.indexes[aliasesByKey], slots, owners)
	}
	switch rec := b.aliases[i].(type) {
	case singletonAlias:
		return append(names, rec.Name)
	case *ordered:
		return append(names, rec.tree.Keys()...)
	}
	return names
}

func (b *KeyBlock) record(found *[]record, t *table, i int) record {
	if b.slots == nil {
		b.slots, b.tableIDs = b.locate(b.region)
	}
	if *found == nil {
		*found = b.findAll(t, b.slots, b.tableIDs)
	}
	return (*found)[i]
}

func (b *KeyBlock) findAll(t *table, slots []slot, ids [][]byte) []record {
	b.view.raiseMaxIndex(max(b.view.root.floor, b.view.root.restored))
	if t != nil {
		b.view.raiseMaxIndex(t.mod)
	}
	return t.findAll(slots, ids)
}

// locate returns the IDs prefix/KEY-ID, and their slots.
func (b *KeyBlock) locate(prefix string) (slots []slot, ids [][]byte) {
	prefetchIDs(b.ids)
	size := 0
	for _, id := range b.ids {
		size += seedSize + len(prefix) + 1 + len(id)
	}
	slots, ids = make([]slot, len(b.ids)), make([][]byte, len(b.ids))
	free := make([]byte, size)
	for i, id := range b.ids {
		seeded := b.view.root.seeded(free[:0], prefix, id)
		slots[i], ids[i], free = slotOf(seeded), seeded[seedSize:], free[len(seeded):]
	}
	return slots, ids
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
