package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"
)

// VersionHistory is the first cluster version in which the state records its own history with marks.
const VersionHistory uint32 = 12

const (
	// keptMarks is how many of the newest marks are kept regardless of their age.
	keptMarks = 4096
	// markGrace is how long a mark outlives the retention of backups, in milliseconds: 90 days.
	markGrace = 90 * 24 * 60 * 60 * 1000
	// markSweep limits how many old marks one new mark removes.
	markSweep = 16
)

// A Mark begins a stretch of the state's history. A restored or copied disk reuses log indexes and
// terms, but never a mark's random ID. The stretch before the first mark has the ID 0.
type Mark struct {
	Versioned
	ID uint64 `cbor:"1,keyasint"`
	// Index is the log index of the command that made the mark, and Time the machine's time then.
	Index uint64 `cbor:"2,keyasint,omitempty"`
	Time  int64  `cbor:"3,keyasint,omitempty"`
	// End is the state's index when the next mark was made. It is 0 in the newest mark.
	End uint64 `cbor:"4,keyasint,omitempty"`
	// Restores is nil in the marks from before cluster version VersionCheckedBackups.
	Restores *RestoreTrace `cbor:"5,keyasint,omitempty"`
}

func (m *Mark) appendID(dst []byte) []byte { return strconv.AppendUint(dst, m.ID, 16) }

// markIndexEntries leaves out the mark with ID 0, which is never pruned.
func markIndexEntries(rec record) []indexEntry {
	m := rec.(*Mark)
	if m.ID == 0 {
		return nil
	}
	return []indexEntry{{index: marksInOrder, key: indexKey(m.Index)}}
}

// A Position identifies a state within its history: its newest mark, and its log index. Mark is 0
// for a state without marks.
type Position struct {
	Mark  uint64 `cbor:"1,keyasint,omitempty" json:"mark,omitempty"`
	Index uint64 `cbor:"2,keyasint,omitempty" json:"index,omitempty"`
}

// Position returns the state's position.
func (s *Snapshot) Position() Position {
	return Position{Mark: s.root.newestMark().ID, Index: s.root.index}
}

// Contains reports whether this state descends from the state at p, or is that state. It is false for
// a mark that was pruned. For a position without a mark, only the index can be compared.
func (s *Snapshot) Contains(p Position) bool {
	if p.Mark == s.root.newestMark().ID {
		return p.Index <= s.root.index
	}
	m, ok := s.root.mark(p.Mark)
	return ok && p.Index <= m.End
}

// Lacks reports whether the state's history is known not to contain a position. The mark of a position
// before the oldest mark may have been pruned.
func (s *Snapshot) Lacks(p Position) bool {
	mayBePruned := false
	s.root.eachMark(func(oldest *Mark) bool {
		mayBePruned = p.Index < oldest.Index
		return false
	})
	return !mayBePruned && !s.Contains(p)
}

// Founding returns the mark with which a recovery, or a restore into a new cluster, began this cluster.
// It returns nil if there was none, or if that mark was pruned.
func (s *Snapshot) Founding() (newest *Mark) {
	consider := func(nodeID string) {
		m, ok := s.root.mark(markOfNode(nodeID))
		if ok && (newest == nil || m.Index > newest.Index) {
			newest = m
		}
	}
	for _, member := range s.View().Nodes() {
		consider(member.ID)
	}
	for removed := range s.eachRemoved() {
		consider(removed.ID)
	}
	return newest
}

// Marks returns the marks that were not pruned, oldest first, without the one that has the ID 0. The
// read set and MaxIndex do not change.
func (v *View) Marks() []*Mark {
	var marks []*Mark
	for rec := range v.root.eachMark {
		marks = append(marks, rec)
	}
	return marks
}

func (r *root) eachMark(yield func(*Mark) bool) {
	if o, _ := r.owned(marksInOrder, ""); o != nil {
		o.tree.Scan(func(_ string, rec record) bool { return yield(rec.(*Mark)) })
	}
}

func (r *root) mark(id uint64) (*Mark, bool) {
	m, ok := r.get(tableMarks, strconv.FormatUint(id, 16)).(*Mark)
	return m, ok
}

// newestMark returns a mark with the ID 0 if the state has none.
func (r *root) newestMark() Mark {
	o, _ := r.owned(marksInOrder, "")
	if o == nil || o.tree.Len() == 0 {
		return Mark{}
	}
	_, rec, _ := o.tree.Max()
	return *rec.(*Mark)
}

// addMark ends the current stretch of the history and begins another. The state's index does not
// count Raft's no-ops, so the stretch does not claim an index at which another history has a write.
func (t *txn) addMark(id uint64) {
	if _, taken := t.state.mark(id); taken {
		t.conflict = true
		return
	}
	previous := t.state.newestMark()
	previous.End = t.state.index
	t.put(tableMarks, &previous)
	t.put(tableMarks, &Mark{ID: id, Index: t.index, Time: t.time, Restores: t.newRestoreTrace()})
	t.pruneMarks()
}

// pruneMarks drops the oldest marks once no automatic backup can depend on them.
func (t *txn) pruneMarks() {
	keep := int64(markGrace)
	if c, ok := t.state.get(tableMeta, "cluster").(*Cluster); ok && c.KeptBackup != nil {
		keep += c.KeptBackup.Keep
	}
	// The table has the mark with ID 0, and does not have the new mark yet.
	surplus := min(markSweep, t.state.tables[tableMarks].size()-keptMarks)
	for m := range t.state.eachMark {
		if surplus <= 0 || t.time-m.Time < keep {
			return
		}
		t.drop(tableMarks, m)
		surplus--
	}
}

// markOfNode derives the first mark of a restored cluster from the random ID of its member.
func markOfNode(nodeID string) uint64 {
	sum := sha256.Sum256([]byte("kmsd/fsm/mark/v1\x00" + nodeID))
	return binary.BigEndian.Uint64(sum[:]) | 1
}
