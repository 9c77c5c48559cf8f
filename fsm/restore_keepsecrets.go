package fsm

import (
	"cmp"
	"slices"
)

// A lineage is a secret with its replicas, including those that were promoted: they share the name
// and the suffix. Secrets are kept by lineage, because its records must agree on their links.
type lineage struct{ account, name, suffix string }

func (s *Secret) lineage() lineage { return lineage{s.Account, s.Name, s.Suffix} }

// keepSecrets carries over every live lineage that has a secret or a value that the backup lacks.
func (p *restorePlan) keepSecrets() {
	var order []lineage
	wanted := map[lineage]bool{}
	for _, d := range p.secrets.resources {
		if s, ok := d.live.(*Secret); ok && !wanted[s.lineage()] && p.isNewerSecret(s) {
			wanted[s.lineage()] = true
			order = append(order, s.lineage())
		}
	}
	liveLineages, oldLineages := p.live.secretsOf(wanted), p.backup.secretsOf(wanted)
	var displaced []*Secret
	for _, l := range order {
		live, old := liveLineages[l], oldLineages[l]
		sequence := p.numberVersions(live, old)
		for _, s := range live {
			if taken := p.backup.secretNamed(s.Account, s.Region, s.Name); taken != nil {
				p.removeSecret(taken)
				p.superseded[taken] = taken.Suffix != s.Suffix
				displaced = append(displaced, taken)
			}
			p.keepSecret(s, old, sequence)
		}
	}
	for _, s := range displaced {
		p.unlink(s)
	}
}

func (p *restorePlan) isNewerSecret(s *Secret) bool {
	liveOnly := p.backup.secret(s.Ref()) == nil
	return (liveOnly && !p.isRevivedSecret(s)) || p.hasNewerVersion(&p.secrets, s)
}

// secretsOf returns the records of the given lineages.
func (r *root) secretsOf(wanted map[lineage]bool) (lineages map[lineage][]*Secret) {
	if len(wanted) == 0 {
		return nil
	}
	lineages = map[lineage][]*Secret{}
	for rec := range r.tables[tableSecrets].each {
		if s := rec.(*Secret); wanted[s.lineage()] {
			lineages[s.lineage()] = append(lineages[s.lineage()], s)
		}
	}
	return lineages
}

// numberVersions returns a new Seq for each version ID of a lineage. The two states may have given
// one number to different versions, and a replica must use its primary's numbers.
func (p *restorePlan) numberVersions(live, old []*Secret) (sequence map[string]uint64) {
	var all []*SecretVersion
	for _, s := range live {
		all = append(all, p.live.secretVersions(s)...)
	}
	for _, s := range old {
		all = append(all, p.backup.secretVersions(s)...)
	}
	slices.SortFunc(all, func(a, b *SecretVersion) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Seq, b.Seq), cmp.Compare(a.ID, b.ID))
	})
	sequence = map[string]uint64{}
	for _, v := range all {
		if sequence[v.ID] == 0 {
			sequence[v.ID] = uint64(len(sequence)) + 1
		}
	}
	return sequence
}

// keepSecret writes a live secret with its versions, staging labels and links. Its other settings
// come from the backup's records of its lineage, if there are any.
func (p *restorePlan) keepSecret(live *Secret, old []*Secret, sequence map[string]uint64) {
	next := *live
	next.Deleted, next.DeletionDate = 0, 0
	if len(old) > 0 {
		primary := slices.IndexFunc(old, func(s *Secret) bool { return s.Region == cmp.Or(live.Primary, live.Region) })
		next.rollBackTo(old[max(primary, 0)])
	}
	kept := p.mergeVersions(live)
	for i, v := range kept {
		numbered := *v
		numbered.Seq = sequence[v.ID]
		kept[i] = &numbered
		p.write(tableSecretVersions, &numbered)
	}
	slices.SortFunc(kept, func(a, b *SecretVersion) int { return cmp.Compare(a.Seq, b.Seq) })
	next.Collect = nextCollection(&next, kept)
	p.write(tableSecrets, &next)
	if access := p.live.secretAccess(live); access != nil {
		p.write(tableSecretAccess, access)
	}
	if next.PolicyHash != [32]byte{} {
		p.keepPolicy(next.PolicyHash)
	}
	p.keepAccount(next.Account)
}

// rollBackTo gives a copy of a live secret the settings of a record of the backup.
func (s *Secret) rollBackTo(old *Secret) {
	s.Description, s.Tags, s.PolicyHash, s.PolicySize = old.Description, old.Tags, old.PolicyHash, old.PolicySize
	if s.Primary == "" && s.Region == old.Region {
		s.KeyID = old.KeyID
	}
	promoted := old.Primary != "" || old.Region != cmp.Or(s.Primary, s.Region)
	if promoted || sameRotation(s.Rotation, old.Rotation) {
		return // the former primary's rotation must not also run on a promoted replica
	}
	live := cmp.Or(s.Rotation, new(SecretRotation))
	if s.Rotation = old.Rotation; old.Rotation != nil {
		r := *old.Rotation
		r.Active, r.Test, r.Lease, r.Last = false, false, live.Lease, max(r.Last, live.Last)
		s.Rotation = &r
	}
}

// mergeVersions returns a live secret's versions. Those that the backup has get its data keys, and
// those that only the backup has are added while the secret has room for them.
func (p *restorePlan) mergeVersions(live *Secret) []*SecretVersion {
	versions := p.live.secretVersions(live)
	if p.backup.secret(live.Ref()) == nil {
		return versions
	}
	for _, v := range slices.Backward(p.backup.secretVersions(live)) {
		switch i := versionIndex(versions, v.ID); {
		case i >= 0 && sameValue(versions[i], v):
			versions[i] = v
		case i < 0 && len(versions) < keptSecretVersions:
			versions = append(versions, v)
		}
	}
	return versions
}

// removeSecret removes a secret of the backup.
func (p *restorePlan) removeSecret(s *Secret) {
	p.remove(tableSecrets, s)
	if access := p.backup.secretAccess(s); access != nil {
		p.remove(tableSecretAccess, access)
	}
	for _, v := range p.backup.secretVersions(s) {
		p.remove(tableSecretVersions, v)
	}
	if s.PolicyHash != [32]byte{} {
		p.released = append(p.released, s.PolicyHash)
	}
}

// unlink repairs the links to a secret of the backup that a kept one has replaced. Its replicas are
// removed, and its primary forgets it, unless they were replaced too.
func (p *restorePlan) unlink(s *Secret) {
	for _, r := range s.Replicas {
		replica := p.backup.secretNamed(s.Account, r.Region, s.Name)
		if !r.Linked || replica == nil {
			continue
		}
		if _, replaced := p.written(tableSecrets, replica); !replaced {
			p.removeSecret(replica)
			p.superseded[replica] = true
		}
	}
	if old := p.backup.secretNamed(s.Account, s.Primary, s.Name); old != nil {
		p.forgetReplica(old, s.Region)
	}
}

func (p *restorePlan) forgetReplica(old *Secret, region string) {
	primary, ok := p.outcome(tableSecrets, pair{backup: old}).(*Secret)
	if !ok || !primary.linkedTo(region) {
		return
	}
	replica, _ := p.written(tableSecrets, &Secret{Account: old.Account, Region: region, Name: old.Name})
	if r, ok := replica.(*Secret); ok && r.Primary == primary.Region && r.Suffix == primary.Suffix {
		return
	}
	next := *primary
	next.Replicas = slices.DeleteFunc(slices.Clone(next.Replicas), func(r SecretReplica) bool { return r.Region == region })
	p.write(tableSecrets, &next)
}
