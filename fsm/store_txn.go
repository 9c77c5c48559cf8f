package fsm

import "slices"

// A txn is one command that is being decided. Apply functions read the state and collect
// changes through it. The changes are written only if the command is accepted, so that
// nothing has to be undone after a refusal. A txn's own changes are not visible to its
// reads.
type txn struct {
	state *state
	index uint64
	meta  *Meta
	// time is the machine's time with this command applied, in milliseconds. now dates records. It is
	// later only while the machine's time does not follow a jump of the clocks.
	time, now int64

	changes []change
	// createdIDs are the identifiers that the command created. Its idempotency record stores them.
	createdIDs []string
	// erased are the keys and access keys whose secrets the command destroys.
	erased []string
	// conflict is set if an ID that the leader generated is taken. The leader then generates
	// another one.
	conflict bool
	// seed, when set, becomes the seed of the shards.
	seed *[seedSize]byte
	// unstage is set to drop the parts that StageState has staged.
	unstage bool
	// staged, when set, replaces the tables of all accounts.
	staged *root
	// checkpoint asks for the state after this command to be kept for comparison.
	checkpoint bool
	// setsPolicy is set if the command may use the reserve of the byte quotas.
	setsPolicy bool
	// ignoresClusterQuota is set if only the accounts' byte quotas apply.
	ignoresClusterQuota bool
}

type change struct {
	table uint8
	rec   record
	drop  bool
}

func (t *txn) put(table uint8, rec record)  { t.changes = append(t.changes, change{table, rec, false}) }
func (t *txn) drop(table uint8, rec record) { t.changes = append(t.changes, change{table, rec, true}) }

// dropAll empties tables.
func (t *txn) dropAll(tables ...uint8) {
	for _, table := range tables {
		for rec := range t.state.tables[table].each {
			t.drop(table, rec)
		}
	}
}

// preconditionsHold reports whether no record of reads has changed since it was read.
func (s *state) preconditionsHold(reads []Read) bool {
	return !slices.ContainsFunc(reads, func(r Read) bool {
		var mod uint64
		if rec := s.get(r.Table, r.ID); rec != nil {
			mod = rec.mod()
		}
		return mod != r.ModIndex
	})
}

// commit writes an accepted command's changes.
func (t *txn) commit(key ReqKey) {
	s := t.state
	s.time = t.time
	if t.unstage {
		s.tables[tableStaged], s.staged = nil, nil
	}
	if t.staged != nil {
		s.adopt(t.staged, t.index)
	}
	if t.seed != nil {
		s.reseed(*t.seed, t.index)
	}
	s.write(t.index, t.changes)
	if t.now > t.time && len(t.changes) > 0 {
		s.noteDatedAhead(t.now, t.index)
	}
	if key != (ReqKey{}) {
		s.recordOnce(key, t)
	}
	s.expireOnce(t.index)
	s.expireTokens(t.meta.Time, t.index)
	s.expireStaged(t.index)
}

func (s *state) write(index uint64, changes []change) {
	for _, c := range changes {
		if c.drop {
			s.drop(c.table, index, c.rec)
		} else {
			s.put(c.table, index, c.rec)
		}
	}
}

// reseed moves every record to the shard that the new seed gives it.
func (s *state) reseed(seed [seedSize]byte, index uint64) {
	old := s.root
	s.root = root{index: old.index, time: old.time, floor: index, seed: seed, check: old.check}
	for table := range uint8(tableCount) {
		old.tables[table].each(func(rec record) bool {
			s.load(table, rec.mod(), rec)
			return true
		})
	}
}
