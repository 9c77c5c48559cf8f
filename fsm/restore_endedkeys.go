package fsm

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// endKeys handles keys and imported materials. Like keepNewer, it works on whole multi-Region sets.
func (p *restorePlan) endKeys() {
	var keys []*Key
	for _, d := range p.keys {
		keys = append(keys, cmp.Or(d.live, d.backup).(*Key))
	}
	for _, d := range p.materials {
		if m, ok := d.backup.(*Material); ok && p.owners[m.Owner()] != nil {
			keys = append(keys, p.owners[m.Owner()])
		}
	}
	merged := map[string]bool{}
	for _, k := range keys {
		if !merged[k.ID] {
			merged[k.ID] = true
			p.endSet(p.live.keySet(k), p.outcomeSet(k))
		}
	}
}

// outcomeKey returns the key that the plan leaves so far, or nil.
func (p *restorePlan) outcomeKey(region, id string) *Key {
	k, _ := p.outcome(tableKeys, pair{&Key{Region: region, ID: id}, p.backup.get(tableKeys, region, id)}).(*Key)
	return k
}

// outcomeSet is outcomeKey for all keys with k's ID.
func (p *restorePlan) outcomeSet(k *Key) (set []*Key) {
	for _, each := range slices.Concat(p.backup.keySet(k), p.live.keySet(k)) {
		if next := p.outcomeKey(each.Region, each.ID); next != nil && keyIn(set, each.Region) == nil {
			set = append(set, next)
		}
	}
	return set
}

// keyIn returns a set's key in a Region, or nil.
func keyIn(set []*Key, region string) *Key {
	if i := slices.IndexFunc(set, func(k *Key) bool { return k.Region == region }); i >= 0 {
		return set[i]
	}
	return nil
}

// primaryIn returns the primary or only key of a set, or nil if the set is empty.
func primaryIn(set []*Key) *Key {
	if i := slices.IndexFunc(set, func(k *Key) bool { return !k.Replica }); i >= 0 {
		return set[i]
	}
	return nil
}

func (p *restorePlan) endSet(live, planned []*Key) {
	next := make([]*Key, len(planned))
	losesMaterial := false
	for i, k := range planned {
		next[i] = new(*k)
		if k.Origin == awstypes.OriginExternal && p.endMaterials(next[i], live) {
			losesMaterial = true
		}
		p.endKey(next[i], keyIn(live, k.Region))
	}
	followPrimary(next, primaryIn(live))
	for i, k := range next {
		if losesMaterial { // a rotation needs its material in every Region
			k.OnDemandStart = 0
		}
		if k.awaitsDeletion() {
			k.fitDeletion(len(next), p.now)
		}
		if *k != *planned[i] {
			p.amend(tableKeys, k)
		}
	}
}

func (k *Key) awaitsDeletion() bool {
	return k.State == awstypes.PendingDeletion || k.State == awstypes.PendingReplicaDeletion
}

// endKey gives next the ended state of the live key, which is nil if it was destroyed.
func (p *restorePlan) endKey(next, live *Key) {
	switch {
	case live == nil:
		p.noteEnding(EndDestroyed, p.name(next))
		next.State, next.DeletionDate, next.PendingWindow = awstypes.PendingDeletion, 0, maxPendingWindow
	case live.awaitsDeletion():
		if !next.awaitsDeletion() {
			p.noteEnding(EndPendingDeletion, p.name(next))
		}
		next.State, next.DeletionDate, next.PendingWindow = live.State, live.DeletionDate, live.PendingWindow
	case next.State != awstypes.Enabled:
	case live.State == awstypes.Disabled, live.State == awstypes.PendingImport: // the deleted material may be newer than the backup
		p.noteEnding(endDisabled, p.name(next))
		next.State = awstypes.Disabled
	case p.live.get(tableRetirements, next.ID, next.CurrentMaterial) != nil:
		p.noteEnding(endRetired, p.name(next))
		next.State = awstypes.Disabled
	}
}

// followPrimary keeps the live state's primary Region if a deletion depends on it: only a replica
// can be destroyed while its set has other keys.
func followPrimary(set []*Key, livePrimary *Key) {
	if livePrimary == nil {
		return
	}
	from, to := primaryIn(set), keyIn(set, livePrimary.Region)
	if to != nil && to != from && (from.awaitsDeletion() || to.awaitsDeletion()) {
		movePrimary(from, to)
	}
}

// fitDeletion gives a key that awaits deletion the state and date that its place in a set allows.
func (k *Key) fitDeletion(setSize int, now int64) {
	if !k.Replica && setSize > 1 {
		k.State, k.DeletionDate = awstypes.PendingReplicaDeletion, 0
		return
	}
	k.State = awstypes.PendingDeletion
	k.DeletionDate = cmp.Or(k.DeletionDate, now+int64(k.PendingWindow)*day)
}

// endMaterials takes the imported materials from a key that the live state lacks, and reports whether there are any.
func (p *restorePlan) endMaterials(next *Key, liveSet []*Key) (ended bool) {
	var remaining []*Material
	for _, m := range p.outcomeMaterials(next) {
		isDeleted := m.Present() && ifPresent(p.live.material(next, m.ID)) == nil
		if isDeleted && keyIn(liveSet, next.Region) != nil {
			p.noteEnding(endDeleted, materialChange(next, m))
		}
		isKnown := slices.ContainsFunc(liveSet, func(k *Key) bool { return p.live.material(k, m.ID) != nil })
		if m.Pending && !isKnown {
			p.omit(tableMaterials, m)
			ended = true
			continue
		}
		if isDeleted {
			m = m.placeholder(m.Region)
			p.amend(tableMaterials, m)
			ended = true
		}
		remaining = append(remaining, m)
	}
	if ended {
		next.deriveFromMaterials(remaining)
	}
	return ended
}

// outcomeMaterials returns the materials that the plan leaves a key with so far.
func (p *restorePlan) outcomeMaterials(k *Key) (materials []*Material) {
	for _, m := range slices.Concat(p.backup.materialsOfSet(k), p.live.materialsOfSet(k)) {
		next, ok := p.outcome(tableMaterials, pair{m.placeholder(k.materialRegion()), p.backup.material(k, m.ID)}).(*Material)
		if ok && indexOf(materials, m.ID) < 0 {
			materials = append(materials, next)
		}
	}
	return materials
}

// materialsOfSet returns the materials of any key with k's ID. All such keys have records of the same ones.
func (r *root) materialsOfSet(k *Key) []*Material {
	if set := r.keySet(k); len(set) > 0 {
		return indexed[*Material](r, materialsByKey, set[0].MaterialOwner())
	}
	return nil
}

// endGrants does not list the grants of a destroyed key. They stay deleted too, because they may have been revoked first.
func (p *restorePlan) endGrants() {
	eachOutcome(p, tableGrants, func(live, next *Grant) {
		if live != nil {
			return
		}
		if p.live.get(tableKeys, next.Region, next.KeyID) != nil {
			p.noteEnding(endDeleted, p.name(next))
		}
		p.omit(tableGrants, next)
	})
}

// endCustomStores lets a deleted store return disconnected if its destroyed keys need it.
func (p *restorePlan) endCustomStores() {
	eachOutcome(p, tableCustomStores, func(live, next *CustomKeyStore) {
		switch {
		case next == nil:
			return
		case live == nil:
			p.noteEnding(endDeleted, p.name(next))
			if keys, _ := p.backup.owned(keysByStore, next.Account, next.Region, next.ID); keys == nil {
				p.omit(tableCustomStores, next)
				return
			}
		case live.State == awstypes.Disconnected && next.State == awstypes.Connected:
			p.noteEnding(endDisconnected, p.name(next))
		default:
			return
		}
		store := *next
		store.State, store.Failure = awstypes.Disconnected, ""
		p.amend(tableCustomStores, &store)
	})
}
