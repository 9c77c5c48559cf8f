package compare

import "github.com/kmsd/kmsd/fsm"

// Reverted returns the changes of the live state that may have taken access away, and that a rollback to the
// source undoes. outcome is the state after that rollback. The items describe the live state as "there", and
// their commands repeat its changes.
func Reverted(live, source, outcome *fsm.Snapshot) (items []Item) {
	if !live.Continues(source) {
		return revertedSinceFork(live, source)
	}
	c := &comparison{live: outcome, source: live}
	differences, _, _ := outcome.Differences(live)
	for i := range differences {
		d := &differences[i]
		item := Item{Verdict: Revocation, Kind: d.Kind, Name: d.Name, Of: d.Of, Account: d.Account, Region: d.Region}
		if _, isValue := c.lostValue(d); isValue || c.isOfReplica(d) {
			continue
		}
		r := &repeat{comparison: c, item: &item, onlyThere: true}
		r.describe(d)
		if r.revokes {
			items = append(items, item)
		}
	}
	return sorted(items)
}

// revertedSinceFork leaves out what the source has changed, because bringing that back is the rollback's purpose.
func revertedSinceFork(live, source *fsm.Snapshot) (items []Item) {
	c, differences := newComparison(source, live)
	for i := range differences {
		d := &differences[i]
		item, ok := c.judge(d)
		mayBeRolledBack := d.There == nil && c.there.rolledBack()
		if ok && item.Verdict == Revocation && !mayBeRolledBack {
			items = append(items, item)
		}
	}
	return sorted(items)
}
