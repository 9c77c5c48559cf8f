package fsm

import "slices"

// View is the state that one request sees. It tracks which records were read, and the log index
// that the response depends on. It is not safe for concurrent use. The records that it returns are
// immutable and outlive it.
//
// Every getter adds the record that it found, or its absence, to the read set. It raises MaxIndex
// to the record's ModIndex or, if there is none, to the last change of the shard where the record
// would be. Lists raise MaxIndex to the last change of their ordered index, and add nothing to the
// read set.
type View struct {
	root  *root
	max   uint64
	reads []readEntry
	stale *Staleness
	// first is the initial backing array of reads, which is large enough for most requests.
	first [8]readEntry
}

// readEntry is an entry of the read set: a record in its stored form, or the ID of a missing
// record.
type readEntry struct {
	table uint8
	rec   record
	id    string
}

func newView(r *root) *View {
	v := &View{root: r}
	v.reads = v.first[:0]
	return v
}

// Snapshot returns the view's underlying state. Reads from it are not tracked, so MaxIndex is raised
// to the last change of any record. The read set does not change.
func (v *View) Snapshot() *Snapshot {
	v.dependOnAll()
	return &Snapshot{v.root}
}

// Index returns the log index of the state.
func (v *View) Index() uint64 { return v.root.index }

// Time returns the machine's time, in milliseconds since 1970.
func (v *View) Time() int64 { return v.root.time }

// MaxIndex returns the highest log index that the records read so far depend on. The read barrier
// holds the response until that index is stable.
func (v *View) MaxIndex() uint64 { return v.max }

// Reads returns the read set: the preconditions of a command that is decided
// from this view.
func (v *View) Reads() []Read {
	var out []Read
	for _, s := range v.reads {
		r := Read{Table: s.table, ID: s.id}
		if s.rec != nil {
			r.ID, r.ModIndex = string(s.rec.appendID(nil)), s.rec.mod()
		}
		out = append(out, r)
	}
	return out
}

// Meta returns the cluster's record, nil before the genesis.
func (v *View) Meta() *Cluster {
	c, _ := v.get(tableMeta, "cluster").(*Cluster)
	return c
}

// ClusterVersion returns the cluster's version. The read set and MaxIndex do not change, because
// the version never decreases and no response shows it.
func (v *View) ClusterVersion() uint32 {
	if c, ok := v.root.get(tableMeta, "cluster").(*Cluster); ok {
		return c.ClusterVersion
	}
	return 0
}

// Suspended reports whether scheduled tasks are paused after a restore. The read set and MaxIndex
// do not change.
func (v *View) Suspended() bool {
	c, ok := v.root.get(tableMeta, "cluster").(*Cluster)
	return ok && c.Suspended != 0
}

// Account returns an account.
func (v *View) Account(id string) (*Account, bool) {
	a, ok := v.get(tableAccounts, id).(*Account)
	return a, ok
}

// Node returns a member.
func (v *View) Node(id string) (*NodeRecord, bool) {
	n, ok := v.get(tableNodes, id).(*NodeRecord)
	return n, ok
}

// Removed returns the record of a former member.
func (v *View) Removed(id string) (*RemovedNode, bool) {
	n, ok := v.get(tableRemoved, id).(*RemovedNode)
	return n, ok
}

// JoinToken returns a join token, even if it is used up or expired. Apply decides whether a
// node can join with it.
func (v *View) JoinToken(id string) (*JoinToken, bool) {
	j, ok := v.get(tableJoinTokens, id).(*JoinToken)
	if !ok || v.predatesRollback(j) {
		return nil, false
	}
	return j, true
}

// Authority returns the cluster's CAs, or nil if it has none.
func (v *View) Authority() *Authority {
	a, _ := v.get(tableAuthority, authorityID).(*Authority)
	return a
}

// GossipKeys returns the gossip encryption keys, or nil if there are none.
func (v *View) GossipKeys() *GossipKeys {
	g, _ := v.get(tableGossipKeys, gossipKeysID).(*GossipKeys)
	return g
}

// AccessKey returns a long-term credential.
func (v *View) AccessKey(id string) (*AccessKey, bool) {
	k, ok := v.get(tableAccessKeys, id).(*AccessKey)
	return k, ok
}

// Key returns a key of any account. The caller has to check Account.
func (v *View) Key(region, keyID string) (*Key, bool) {
	k, ok := v.get(tableKeys, region, keyID).(*Key)
	if !ok || k.ID != keyID { // a slash in an argument must not lead to another key
		return nil, false
	}
	return k, true
}

// Material returns a generation of a key's material, by the key's MaterialOwner. Only the first 32
// hexadecimal digits of its ID are compared.
func (v *View) Material(owner, materialID string) (*Material, bool) {
	m, ok := v.get(tableMaterials, owner, materialID[:min(len(materialID), materialPrefix)]).(*Material)
	return m, ok
}

// Alias returns an alias by its name with the prefix "alias/".
func (v *View) Alias(account, region, name string) (*Alias, bool) {
	a, ok := v.get(tableAliases, account, region, name).(*Alias)
	if !ok || a.Account != account || a.Name != name {
		return nil, false
	}
	return a, true
}

// Tags returns a key's tags in the order in which they were given.
func (v *View) Tags(region, keyID string) []Tag {
	return tagsIn(v.getStored(tableTags, region, keyID))
}

// PolicyText returns the policy text with the given SHA-256 hash. The read set and MaxIndex do not
// change, because the text for a hash never changes.
func (v *View) PolicyText(hash [32]byte) (string, bool) {
	p, ok := v.root.get(tablePolicies, string(hash[:])).(*policy)
	if !ok {
		return "", false
	}
	return p.Text, true
}

// IdempotencyRecord returns the idempotency record of an applied request, which is kept for 15 minutes of the
// machine's time. If there is one, MaxIndex is raised to its index, because the response depends on
// it. The read set does not change, because Apply looks for the record again.
func (v *View) IdempotencyRecord(key ReqKey) (*IdempotencyRecord, bool) {
	o, ok := v.root.idempotencyRecord(key, v.root.time)
	if ok {
		v.raiseMaxIndex(o.Index)
	}
	return o, ok
}

// IdempotencyRecordAt is like IdempotencyRecord, but finds the request by the log index at which it was applied.
func (v *View) IdempotencyRecordAt(index uint64) (*IdempotencyRecord, bool) {
	all, _ := v.root.owned(onceByIndex, "")
	if all == nil {
		return nil, false
	}
	rec, _ := all.tree.Get(indexKey(index))
	o, ok := rec.(*IdempotencyRecord)
	if !ok {
		return nil, false
	}
	return v.IdempotencyRecord(o.Key)
}

// get reads a record of a table, nil when absent.
func (v *View) get(table uint8, parts ...string) record {
	return unpacked(v.getStored(table, parts...))
}

// getStored is like get, but does not unpack the record.
func (v *View) getStored(table uint8, parts ...string) record {
	var buf idBuffer
	b := v.root.seeded(buf[:0], parts...)
	rec, mod, ok := v.root.find(v.root.tables[table], b)
	v.raiseMaxIndex(max(mod, v.root.restored))
	if !ok {
		v.addRead(readEntry{table: table, id: string(b[seedSize:])})
		return nil
	}
	v.addRead(readEntry{table: table, rec: rec})
	return rec
}

func (v *View) raiseMaxIndex(index uint64) { v.max = max(v.max, index) }

// dependOnAll raises MaxIndex to the last change of any record.
func (v *View) dependOnAll() {
	v.raiseMaxIndex(max(v.root.floor, v.root.restored))
	for _, t := range v.root.tables {
		if t != nil {
			v.raiseMaxIndex(t.mod)
		}
	}
}

func (v *View) addRead(s readEntry) {
	if !slices.Contains(v.reads, s) {
		v.reads = append(v.reads, s)
	}
}
