package fsm

import (
	"cmp"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// keepNewer carries the keys and key materials that the backup lacks over into it, so that
// nothing that they encrypted is lost. It works on whole multi-Region sets, because their keys
// must agree on one primary and on their materials.
func (p *restorePlan) keepNewer() *awstypes.Error {
	var keys []*Key
	isNeeded := p.keysOfKeptValues()
	for _, d := range p.keys {
		if d.backup == nil {
			keys = append(keys, d.live.(*Key))
		}
	}
	for _, d := range p.materials {
		m, ok := ifPresent(d.live).(*Material)
		if !ok {
			continue
		}
		if k := p.owners[m.Owner()]; k != nil && (isNeeded(k.ID) || !p.isRevivedImport(k, m)) {
			keys = append(keys, k)
		}
	}
	merged := map[string]bool{}
	for _, k := range keys {
		if merged[k.ID] {
			continue
		}
		merged[k.ID] = true
		old := p.backup.keySet(k)
		if refusal := p.mergeSet(p.live.keySet(k), old); refusal != nil {
			return refusal
		}
		if len(old) == 0 && !isNeeded(k.ID) && p.isRevivedKey(k) {
			p.deleteAgain(k)
		}
	}
	return nil
}

// keySet returns the keys of the state that have k's ID.
func (r *root) keySet(k *Key) []*Key {
	if k.MultiRegion {
		return indexed[*Key](r, relatedByID, k.ID)
	}
	if found, ok := r.get(tableKeys, k.Region, k.ID).(*Key); ok {
		return []*Key{found}
	}
	return nil
}

// indexed returns the records of an owner's index in their order.
func indexed[R record](r *root, index uint8, owner ...string) (out []R) {
	if o, _ := r.owned(index, owner...); o != nil {
		o.tree.Scan(func(_ string, rec record) bool {
			found, _ := unpacked(rec).(R) // a key-only index has no records
			out = append(out, found)
			return true
		})
	}
	return out
}

// cannotKeep returns the refusal for a live key that conflicts with the backup.
func cannotKeep(k *Key, why string) *awstypes.Error {
	return conflictError("The key " + k.ARN() + " cannot be kept: " + why)
}

// mergeSet writes the keys of one ID, and their materials. live is not empty; old may be.
func (p *restorePlan) mergeSet(live, old []*Key) *awstypes.Error {
	newer := slices.DeleteFunc(slices.Clone(live), func(k *Key) bool {
		return slices.ContainsFunc(old, func(o *Key) bool { return o.Region == k.Region })
	})
	list := p.mergeMaterials(live, old)
	switch {
	case len(old) > 0 && (old[0].Account != live[0].Account || old[0].Spec != live[0].Spec || old[0].Origin != live[0].Origin):
		return cannotKeep(live[0], "the backup has another key with its id.")
	case len(list.materials) > 1 && live[0].Spec != awstypes.SymmetricDefault:
		return cannotKeep(live[0], "the backup has it with other key material.")
	case len(old)+len(newer) > maxRelated:
		return cannotKeep(live[0], "together with the backup it has too many replicas.")
	case len(old) == 0:
		p.keepRetirements(live[0], list.materials)
	}
	for _, k := range old {
		next := *k
		if !next.Replica {
			next.followRotations(live, list.current)
		}
		if !next.Replica && next.State == awstypes.PendingDeletion && len(newer) > 0 {
			next.State, next.DeletionDate = awstypes.PendingReplicaDeletion, 0
		}
		p.writeKey(&next, list, true)
	}
	for _, k := range newer {
		next := k.disabled()
		if len(old) > 0 {
			next.Replica, next.RotationPeriod, next.NextRotation, next.OnDemandStart, next.OnDemandCount = true, 0, 0, 0, 0
		}
		p.writeKey(next, list, false)
		p.add(FateKept, next)
		p.keepAttached(next)
		if refusal := p.keepStore(next); refusal != nil {
			return refusal
		}
	}
	return nil
}

// disabled returns the key as a restore keeps it: unusable, and not scheduled for deletion. An AWS
// managed key stays enabled, because nobody could enable it again.
func (k *Key) disabled() *Key {
	out := *k
	out.State, out.DeletionDate, out.PendingWindow = awstypes.Disabled, 0, 0
	if k.Manager == awstypes.ManagerAWS {
		out.State = awstypes.Enabled
	} else if k.CurrentMaterial == "" || k.Incomplete {
		out.State = awstypes.PendingImport
	}
	return &out
}

// followRotations moves the schedule of a backup's primary key past the rotations that are kept.
func (k *Key) followRotations(live []*Key, current string) {
	i := slices.IndexFunc(live, func(l *Key) bool { return !l.Replica })
	if i < 0 || k.CurrentMaterial == current {
		return
	}
	k.OnDemandStart, k.OnDemandCount = 0, max(k.OnDemandCount, live[i].OnDemandCount)
	if k.RotationPeriod == live[i].RotationPeriod {
		k.NextRotation = max(k.NextRotation, live[i].NextRotation)
	}
}

// A materialList holds the materials of a key set in order. Their secrets and Regions must not be
// used, because each key of an imported set has its own.
type materialList struct {
	materials []*Material
	current   string
}

// mergeMaterials adds the live materials to those of the backup. The newest stays current. A
// material whose secret no key has is left out, unless the whole set is kept: it would only
// make a key of the backup unusable.
func (p *restorePlan) mergeMaterials(live, old []*Key) materialList {
	newest := indexed[*Material](p.live, materialsByKey, live[0].MaterialOwner())
	if len(old) == 0 {
		return materialList{newest, live[0].CurrentMaterial}
	}
	list := materialList{indexed[*Material](p.backup, materialsByKey, old[0].MaterialOwner()), old[0].CurrentMaterial}
	var pending *Material // at most one, and always the last
	if n := len(list.materials); n > 0 && list.materials[n-1].Pending {
		pending, list.materials = list.materials[n-1], list.materials[:n-1]
	}
	add := func(m Material) {
		m.Seq = 0
		if n := len(list.materials); n > 0 {
			m.Seq = list.materials[n-1].Seq + 1
		}
		list.materials = append(list.materials, &m)
	}
	for _, m := range newest {
		switch {
		case indexOf(list.materials, m.ID) >= 0:
		case !p.live.hasSecret(live, m.ID) && !p.backup.hasSecret(old, m.ID):
		case m.Pending:
			pending = m
		default:
			add(*m)
			if m.ID == live[0].CurrentMaterial || list.current == "" {
				list.current = m.ID
			}
		}
	}
	if pending != nil && list.current != "" && indexOf(list.materials, pending.ID) < 0 {
		add(*pending)
	}
	return list
}

// hasSecret reports whether one of the keys has the secret of a material.
func (r *root) hasSecret(keys []*Key, id string) bool {
	return slices.ContainsFunc(keys, func(k *Key) bool { return ifPresent(r.material(k, id)) != nil })
}

// material returns a key's record of a material, or nil.
func (r *root) material(k *Key, id string) record {
	return r.get(tableMaterials, k.MaterialOwner(), id[:min(len(id), materialPrefix)])
}

// writeKey writes a key with the materials of its set. Each secret comes from the backup if that
// has it, and from the live state otherwise.
func (p *restorePlan) writeKey(k *Key, list materialList, inBackup bool) {
	if old, ok := p.backup.material(k, k.PendingMaterial).(*Material); ok {
		p.remove(tableMaterials, old) // it moves to the end of the list, or a newer one replaces it
	}
	own := make([]*Material, len(list.materials))
	for i, m := range list.materials {
		own[i] = m.placeholder(k.materialRegion())
		old := ifPresent(p.backup.material(k, m.ID))
		if source, ok := cmp.Or(old, ifPresent(p.live.material(k, m.ID))).(*Material); ok {
			own[i].Sealed, own[i].ValidTo = source.Sealed, source.ValidTo
		}
		if inBackup && old == nil && own[i].Present() {
			p.addMaterial(FateKept, k, m)
		}
		p.write(tableMaterials, own[i])
	}
	k.CurrentMaterial = list.current
	if k.Origin == awstypes.OriginExternal {
		wasPendingImport := k.State == awstypes.PendingImport
		k.deriveFromMaterials(own)
		if wasPendingImport && k.State == awstypes.Enabled {
			k.State = awstypes.Disabled
		}
	}
	p.write(tableKeys, k)
}

// keepAttached keeps the records that depend on a kept key: its policy, tags, grants and last use,
// the aliases whose names the backup does not use, and its account if the backup lacks that too.
func (p *restorePlan) keepAttached(k *Key) {
	p.keepPolicy(k.PolicyHash)
	for _, table := range [...]uint8{tableTags, tableUsage} {
		if rec := p.live.get(table, k.Region, k.ID); rec != nil {
			p.write(table, rec)
		}
	}
	for _, g := range indexed[*Grant](p.live, grantsByKey, k.Region, k.ID) {
		p.write(tableGrants, g)
	}
	for _, a := range indexed[*Alias](p.live, aliasesByKey, k.Account, k.Region, k.ID) {
		if p.backup.get(tableAliases, a.Account, a.Region, a.Name) == nil {
			p.write(tableAliases, a)
		}
	}
	p.keepAccount(k.Account)
}

// keepAccount keeps the account of a kept resource, if the backup lacks it.
func (p *restorePlan) keepAccount(id string) {
	if live, ok := p.liveOnly(tableAccounts, id).(*Account); ok {
		account := *live
		if taken, _ := p.backup.owned(accountsByAlias, account.Alias); taken != nil {
			account.Alias = ""
		}
		p.write(tableAccounts, &account)
		p.add(FateKept, &account)
	}
}

// liveOnly returns a live record that is not in the backup and that the plan has not written, or
// nil.
func (p *restorePlan) liveOnly(table uint8, id ...string) record {
	if p.backup.get(table, id...) != nil {
		return nil
	}
	rec := p.live.get(table, id...)
	if rec == nil {
		return nil
	}
	if _, done := p.written(table, rec); done {
		return nil
	}
	return rec
}

// keepPolicy counts one more use of a policy's text.
func (p *restorePlan) keepPolicy(hash [32]byte) {
	if written, ok := p.written(tablePolicies, &policy{Hash: hash}); ok {
		written.(*policy).Uses++
		return
	}
	next := &policy{Hash: hash, Uses: 1}
	if old, ok := p.backup.get(tablePolicies, string(hash[:])).(*policy); ok {
		next.Text, next.Uses = old.Text, old.Uses+1
	} else if live, ok := p.live.get(tablePolicies, string(hash[:])).(*policy); ok {
		next.Text = live.Text
	}
	p.write(tablePolicies, next)
}

// keepValues carries over the secrets, parameters, versions and KMIP objects that the backup lacks. The
// byte quotas do not apply, because nothing may be lost.
func (p *restorePlan) keepValues() {
	p.superseded = map[record]bool{}
	p.keepSecrets()
	p.keepParameters()
	p.keepKMIPObjects()
}

// releasePolicy counts one use less of a policy's text in the backup.
func (p *restorePlan) releasePolicy(hash [32]byte) {
	old, ok := p.backup.get(tablePolicies, string(hash[:])).(*policy)
	if !ok {
		return
	}
	switch now, ok := p.outcome(tablePolicies, pair{backup: old}).(*policy); {
	case !ok:
	case now.Uses > 1:
		p.write(tablePolicies, &policy{Hash: hash, Text: now.Text, Uses: now.Uses - 1})
	default:
		p.remove(tablePolicies, now)
	}
}

// keepStore keeps the custom key store of a kept key, if it has one.
func (p *restorePlan) keepStore(k *Key) *awstypes.Error {
	if k.External == nil {
		return nil
	}
	if used, _ := p.backup.owned(keysByStore, k.Account, k.Region, k.External.Store); used != nil {
		if _, taken := used.tree.Get(k.External.ID); taken {
			return cannotKeep(k, "a key of the backup has the same external key.")
		}
	}
	store, ok := p.liveOnly(tableCustomStores, k.Account, k.Region, k.External.Store).(*CustomKeyStore)
	if !ok {
		return nil
	}
	others := indexed[*CustomKeyStore](p.backup, customStoresByOwner, k.Account, k.Region)
	for _, s := range indexed[*CustomKeyStore](p.live, customStoresByOwner, k.Account, k.Region) {
		if _, kept := p.written(tableCustomStores, s); kept {
			others = append(others, s)
		}
	}
	if refusal := store.CheckConflicts(others); refusal != nil {
		return cannotKeep(k, "its custom key store conflicts with the backup. "+refusal.Message)
	}
	p.write(tableCustomStores, store)
	p.add(FateKept, store)
	return nil
}
