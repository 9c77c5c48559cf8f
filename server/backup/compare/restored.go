package compare

import (
	"math"

	"github.com/kmsd/kmsd/fsm"
)

// allTraced is above every log index.
const allTraced = math.MaxUint64

// restores are the keys and values that the live state has restored since the fork.
type restores struct {
	hashes map[uint32]bool
	// untraced is the log index from which hashes may be incomplete, or allTraced.
	untraced uint64
}

func restoresSince(marks []*fsm.Mark, fork uint64) restores {
	r := restores{hashes: map[uint32]bool{}, untraced: allTraced}
	if len(marks) == 0 || marks[0].Index > fork {
		r.untraced = fork
	}
	for _, m := range marks {
		switch {
		case m.End != 0 && m.End <= fork:
			continue
		case m.Restores == nil:
			r.untraced = min(r.untraced, m.Index)
			continue
		case m.Restores.Overflow != 0:
			r.untraced = min(r.untraced, m.Restores.Overflow)
		}
		for _, hash := range m.Restores.Hashes {
			r.hashes[hash] = true
		}
	}
	return r
}

// doubtIfRestored makes a missing item undecided if the live state may have restored it before, because
// somebody has then destroyed it since.
func (c *comparison) doubtIfRestored(item *Item, lost lostValue) {
	if item.Verdict != Missing || c.nothingDestroyed(lost) {
		return
	}
	hash, ok := c.restoreHash(item)
	if !ok {
		return
	}
	erasure := c.live.View().Erasure()
	erasedUntraced := erasure != nil && erasure.ModIndex > c.restores.untraced
	switch {
	case c.restores.hashes[hash]:
		item.doubt("restored here before, and destroyed since")
	case erasedUntraced, !lost.erases && c.restores.untraced != allTraced:
		item.doubt("perhaps restored here before, and destroyed since: the cluster does not remember all its restores")
	}
}

// restoreHash returns false for an item that cannot bring back a destroyed secret, because its key exists.
func (c *comparison) restoreHash(item *Item) (uint32, bool) {
	switch r := item.Record.(type) {
	case *fsm.Key:
		return fsm.RestoreHash(r.ID, ""), !c.hasMaterialsHere(r)
	case *fsm.Material:
		return 0, false
	case *fsm.SecretVersion, *fsm.ParameterVersion:
		return fsm.RestoreHash(item.Of, item.Name), true
	}
	return fsm.RestoreHash(item.Name, ""), true
}

func (i *Item) doubt(why string) {
	i.Verdict = Undecided
	i.Details = append(i.Details, why)
}
