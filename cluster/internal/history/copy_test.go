package history

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/fsm"
)

func TestReachedNeverDecreases(t *testing.T) {
	wantEqual(t, "without marks", newCopy(t, unmarked, 2).Reached().Position, fsm.Position{})
	stored := Point{Mark: 2, Index: 3, Term: 5}
	for applied, index := range []uint64{3, 3, 3, 3, 4} {
		c := newCopy(t, intact, applied)
		c.Resume(stored)
		wantEqual(t, "the position", c.Reached().Position, fsm.Position{Mark: 2, Index: index})
		wantEqual(t, "the term", c.Reached().Term, stored.Term)
	}
}

func TestHashReachesBackToTheLastCommand(t *testing.T) {
	hash := func(log []raft.Log, gap int) string {
		c := newCopy(t, slices.Concat(log, noops(3, gap)), 0)
		return string(c.hashAt(c.LastIndex()))
	}
	for _, gap := range []int{0, 1, maxSearch - 1} {
		if hash(intact, gap) == hash(sameMark, gap) {
			t.Errorf("different commands have the same hash after %d no-ops", gap)
		}
	}
	wantEqual(t, "after too many no-ops", hash(intact, maxSearch), "")
	wantEqual(t, "without the earlier commands", hash(intact[3:], 1), hash(intact, 1))
}

// The log may still have uncommitted entries of an earlier leader there.
func TestEntriesUnderASnapshotHaveNoHash(t *testing.T) {
	c := newCopy(t, intact, 4)
	c.Receiving(3)
	wantEqual(t, "a hash at the snapshot", c.hashAt(3) != nil, false)
	wantEqual(t, "a hash after the snapshot", c.hashAt(4) != nil, true)
}

func TestTailHasTheFirstCommandOfEachTerm(t *testing.T) {
	term := func(term uint64, commands int) []raft.Log {
		return slices.Repeat([]raft.Log{write(term, "a")}, commands)
	}
	of := func(parts ...[]raft.Log) *Copy { return newCopy(t, slices.Concat(parts...), 0) }
	growing := of(intact)
	growing.LastIndex = func() uint64 { return 2 }
	for name, tt := range map[string]struct {
		copy  *Copy
		after uint64
		want  []uint64
	}{
		"an empty log":                 {of(), 0, nil},
		"nothing after the index":      {of(intact), 4, nil},
		"only the last entry":          {of(intact), 3, []uint64{4}},
		"terms of different lengths":   {of(term(1, 5), term(2, 1), term(4, 9), term(5, 2)), 1, []uint64{2, 6, 7, 16}},
		"no-ops":                       {of(noops(1, 1), term(1, 2), noops(2, 1), noops(3, 1), term(3, 1)), 0, []uint64{2, 6}},
		"many no-ops":                  {of(noops(1, maxSearch-1), term(1, 1)), 0, []uint64{maxSearch}},
		"too many no-ops":              {of(noops(1, maxSearch), term(1, 1)), 0, nil},
		"an unreadable entry":          {of(intact).damagedAt(3), 0, []uint64{1}},
		"entries beyond Raft's newest": {growing, 0, []uint64{1}},
	} {
		var got []uint64
		for _, e := range tt.copy.tail(tt.after) {
			got = append(got, e.Index)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
	var many []raft.Log
	for i := range uint64(maxTail + 1) {
		many = append(many, write(i+1, "a"))
	}
	wantEqual(t, "the longest tail", len(of(many).tail(0)), maxTail)
}
