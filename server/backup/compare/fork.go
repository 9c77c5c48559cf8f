package compare

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/fsm"
)

// A fork is the place where the histories of two states part.
type fork struct {
	here, there side
	// contained is set if the live state descends from the source.
	contained bool
	// erasedHere is set if the live state may have destroyed secrets since.
	erasedHere bool
}

// A side places the records of one state relative to the fork.
type side struct {
	// The common history ends at a log index from low to high.
	low, high uint64
	// rollback is the index of the state's last rollback, which rewrote all records.
	rollback uint64
	// began is a time that no record created after the fork precedes.
	began int64
}

func (s *side) rolledBack() bool { return s.rollback > s.low }

func (s *side) isBeforeFork(index uint64) bool { return index <= s.low }

func (s *side) isAfterFork(index uint64) bool { return index > max(s.high, s.rollback) }

// findFork uses the marks if the records agree with them. Otherwise the fork lies between the last write
// that the states share and the end of the shorter one.
func findFork(live, source *fsm.Snapshot, differences []fsm.Difference, sharedIndex uint64, sharedTime int64) fork {
	high := min(live.Index(), source.Index())
	hereMarks, thereMarks := live.View().Marks(), source.View().Marks()
	h, t, marked := lastCommonMark(hereMarks, thereMarks)
	if marked {
		high = min(cmp.Or(hereMarks[h].End, live.Index()), cmp.Or(thereMarks[t].End, source.Index()))
		sharedTime = max(sharedTime, hereMarks[h].Time)
	}
	common := side{low: min(sharedIndex, high), high: high, began: sharedTime}
	f := fork{here: common, there: common}
	f.here.rollback, f.there.rollback = live.View().Meta().Restored, source.View().Meta().Restored
	if marked && !contradicts(differences, high, high == source.Index()) {
		f.here.forkAt(high, hereMarks[h:])
		f.there.forkAt(high, thereMarks[t:])
		f.contained = high == source.Index()
	}
	erasure := live.View().Erasure()
	f.erasedHere = erasure != nil && erasure.ModIndex > f.here.low
	return f
}

// forkAt notes the exact index of the fork. marks begin with the last common one.
func (s *side) forkAt(index uint64, marks []*fsm.Mark) {
	s.low = index
	if len(marks) > 1 && marks[0].End == index {
		s.began = marks[1].Time
	}
}

// lastCommonMark returns the places of the newest mark that both lists have.
func lastCommonMark(here, there []*fsm.Mark) (h, t int, ok bool) {
	places := make(map[uint64]int, len(here))
	for i, m := range here {
		places[m.ID] = i
	}
	for t, m := range slices.Backward(there) {
		if h, ok := places[m.ID]; ok {
			return h, t, true
		}
	}
	return 0, 0, false
}

// contradicts reports whether the states differ in a write that the marks count as common. That happens
// after a leader was resumed from a memory snapshot, because it keeps its mark.
func contradicts(differences []fsm.Difference, fork uint64, sourceEnds bool) bool {
	return slices.ContainsFunc(differences, func(d fsm.Difference) bool {
		if d.Here == nil || d.HereIndex > fork {
			return false
		}
		if d.There == nil {
			return sourceEnds
		}
		return d.ThereIndex <= fork
	})
}
