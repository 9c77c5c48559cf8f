package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// OnceAge is how long idempotency records are kept, in milliseconds.
const OnceAge = onceRetention

// Registered lists the registered commands in ascending order.
func Registered() []Command {
	var out []Command
	for k := range commands.versions {
		out = append(out, Command{Type: k.t, Version: k.v})
	}
	slices.SortFunc(out, func(a, b Command) int { return int(a.Type)<<8 + int(a.Version) - int(b.Type)<<8 - int(b.Version) })
	return out
}

// RegisterSince registers a command that comes with a cluster version.
func RegisterSince(version uint32) {
	register(&registry{since: version}, TypePruneAudit, 1, pruneAudit)
}

// RegisterTwice registers one pair twice.
func RegisterTwice() {
	r := &registry{since: 1}
	register(r, TypePruneAudit, 1, pruneAudit)
	register(r, TypePruneAudit, 1, pruneAudit)
}

// OpenCommand decodes a command as Apply does.
func OpenCommand(cmd Command) (*Meta, Args, error) {
	e, ok := commands.find(cmd.Type, cmd.Version)
	if !ok {
		return nil, nil, ErrUnknownCommand
	}
	return e.open(cmd.Body)
}

// Decode is the strict decoder.
func Decode(data []byte, v any) error { return decode(data, v) }

// OverwriteKey writes a key in any state, as no command of this build can.
func (m *Machine) OverwriteKey(k Key) {
	index := m.state.index + 1
	m.state.put(tableKeys, index, &k)
	m.Skip(index)
}

// BulkKeys writes n copies of k with the IDs that idOf gives, in one step.
func (m *Machine) BulkKeys(k Key, n int, idOf func(int) string) {
	index := m.state.index + 1
	for i := range n {
		c := k
		c.ID = idOf(i)
		m.state.put(tableKeys, index, &c)
	}
	m.Skip(index)
}

// BulkRetirements gives an account n retirements of keys that do not exist, in one step.
func (m *Machine) BulkRetirements(account string, n int) {
	index := m.state.index + 1
	for i := range n {
		m.state.put(tableRetirements, index, &Retirement{Account: account, KeyID: fmt.Sprint(i)})
	}
	m.Skip(index)
}

// BulkGrants writes the n grants that made gives, in one step.
func (m *Machine) BulkGrants(n int, made func(int) Grant) {
	index := m.state.index + 1
	for i := range n {
		g := made(i)
		m.state.put(tableGrants, index, &g)
	}
	m.Skip(index)
}

// BulkOnce adds n idempotency records with the keys that keyOf returns, at ascending indexes and
// the machine's current time.
func (m *Machine) BulkOnce(n int, keyOf func(int) ReqKey) {
	for i := range n {
		index := m.state.index + 1
		m.state.recordOnce(keyOf(i), &txn{index: index, time: m.state.time, meta: &Meta{}})
		m.state.index = index
	}
	m.Skip(m.state.index + 1)
}

// PutKey writes a key and publishes, without a command around it.
func (m *Machine) PutKey(k *Key) {
	m.state.index++
	m.state.put(tableKeys, m.state.index, k)
	m.publish()
}

// FlatKeys is the keys' table with one level instead of two: one array of 16,384
// leaves, copied for every published write. It exists to be measured against.
type FlatKeys struct {
	leaves    *[fanout * fanout]*leaf
	Published atomic.Pointer[[fanout * fanout]*leaf]
}

// Flatten copies the keys' table.
func (m *Machine) Flatten() *FlatKeys {
	f := &FlatKeys{leaves: new([fanout * fanout]*leaf)}
	for i, g := range m.state.tables[tableKeys].groups {
		if g != nil {
			copy(f.leaves[i*fanout:], g.leaves[:])
		}
	}
	return f
}

// PutKey writes a key and publishes.
func (f *FlatKeys) PutKey(k *Key, epoch uint64) {
	var r root
	b := k.appendID(r.seeded(nil))
	s := slotOf(b)
	leaves := *f.leaves
	l := leaves[int(s.group)*fanout+int(s.leaf)].mutable(epoch, epoch)
	if i, found := l.search(s, b[seedSize:]); found {
		l.recs[i] = k
	}
	leaves[int(s.group)*fanout+int(s.leaf)] = l
	f.leaves = &leaves
	f.Published.Store(&leaves)
}

// TableSizes returns the number of records by table name, except of number 0.
func (m *Machine) TableSizes() map[string]int {
	out := map[string]int{}
	for i := 1; i < tableCount; i++ {
		out[collections[i].name] = m.published.Load().tables[i].size()
	}
	return out
}

// TableDigests returns the digests by table name, and the time's text.
func (m *Machine) TableDigests() map[string]string {
	r := m.published.Load()
	out := map[string]string{"time": fmt.Sprint(r.time)}
	for i := 1; i < tableCount; i++ {
		out[collections[i].name] = fmt.Sprintf("%x", r.tables[i].sum())
	}
	return out
}

// DumpIndexes writes the ordered indexes out.
func (m *Machine) DumpIndexes() string {
	r := m.published.Load()
	var out []string
	for i, t := range r.indexes {
		t.eachStored(func(rec record) bool {
			o := orderedOf(rec)
			page, _ := o.page("", 1<<30)
			for _, e := range page {
				mod := uint64(0)
				if e.rec != nil {
					mod = e.rec.mod()
				}
				out = append(out, fmt.Sprintf("%d %q %q %d", i, o.owner, e.id, mod))
			}
			out = append(out, fmt.Sprintf("%d %q weight %d", i, o.owner, o.weight))
			return true
		})
	}
	out = append(out, fmt.Sprint("bytes ", m.View().StoredBytes()), fmt.Sprint(m.View().LargestAccount()))
	return strings.Join(out, "\n")
}

// Seed returns the seed of the shards.
func (m *Machine) Seed() [16]byte { return m.published.Load().seed }

// LongestLeaf returns the number of records in the fullest leaf of the aliases.
func (m *Machine) LongestLeaf() int {
	longest := 0
	for _, g := range m.published.Load().tables[tableAliases].groups {
		if g == nil {
			continue
		}
		for _, l := range g.leaves {
			if l != nil {
				longest = max(longest, len(l.recs))
			}
		}
	}
	return longest
}

// OverwriteMaterial is OverwriteKey for a material.
func (m *Machine) OverwriteMaterial(material Material) {
	index := m.state.index + 1
	m.state.put(tableMaterials, index, &material)
	m.Skip(index)
}

// ReadUsually counts the records that the snapshot loader decodes on its fast path. It fails if the
// fast path changes any of them.
func (m *Machine) ReadUsually() (n int, err error) {
	for _, table := range []uint8{tableKeys, tableMaterials, tableAliases, tableTags, tableUsage} {
		m.published.Load().tables[table].eachStored(func(stored record) bool {
			var text, again, short bytes.Buffer
			rec := unpacked(stored)
			encode(&text, rec)
			if encodeStored(&short, stored); !bytes.Equal(short.Bytes(), text.Bytes()) {
				err = fmt.Errorf("%+v is written as %x, want %x", rec, short.Bytes(), text.Bytes())
			}
			if read := decodeFast(table, text.Bytes(), new(bytes.Buffer)); read != nil {
				n++
				if encode(&again, unpacked(read)); !bytes.Equal(again.Bytes(), text.Bytes()) {
					err = fmt.Errorf("%+v became %+v", rec, unpacked(read))
				}
			}
			return err == nil
		})
	}
	return n, err
}

// PackedRecords counts the records that have been packed.
func (m *Machine) PackedRecords() (n int) {
	for _, table := range []uint8{tableKeys, tableMaterials, tableTags, tableUsage} {
		m.published.Load().tables[table].eachStored(func(rec record) bool {
			if _, ok := rec.(packed); ok {
				n++
			}
			return true
		})
	}
	return n
}

// Encode returns the canonical encoding of a record.
func Encode(v any) []byte {
	var buf bytes.Buffer
	encode(&buf, v)
	return buf.Bytes()
}

// ParseBothWays decodes a key, a material or an alias with decodeFast and with the general decoder.
// A record is nil if it was refused.
func ParseBothWays(text []byte, kind uint8) (usual, general any) {
	table := []uint8{tableKeys, tableMaterials, tableAliases}[kind]
	if rec := decodeFast(table, text, new(bytes.Buffer)); rec != nil {
		usual = unpacked(rec)
	}
	if rec := collections[table].blank(); decode(text, rec) == nil {
		general = rec
	}
	return usual, general
}

// PutNotice writes a notice without the restore that would replace all other tables.
func (m *Machine) PutNotice(n RestoreNotice) {
	index := m.state.index + 1
	m.state.put(tableNotices, index, &n)
	m.Skip(index)
}

// BreakAliasIndex damages an index, so that a command that drops the alias panics halfway.
func (m *Machine) BreakAliasIndex(alias *Alias) {
	entry := aliasIndexEntries(alias)[0]
	m.state.indexes[entry.index].at(m.state.ownerSlot(entry)).recs = nil
}

// GrantsVisited returns how many grants FindGrant reads for a query, and whether it finds one.
func (v *View) GrantsVisited(region, keyID, grantee string, q *GrantQuery) (visited int, found bool) {
	o, _ := v.root.owned(grantsByGrantee, region, keyID, grantee)
	g := newGrantSearch(q, func(from string, visit func(string, record) bool) {
		o.tree.Ascend(from, func(key string, rec record) bool {
			visited++
			return visit(key, rec)
		})
	}).find()
	return visited, g != nil
}

// InternedTags returns the number of tags that the machine keeps for sharing.
func (m *Machine) InternedTags() int { return len(m.state.kinds.tags.kinds) }
