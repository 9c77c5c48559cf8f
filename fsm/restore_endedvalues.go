package fsm

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// endSecrets handles secrets and replicas that were deleted, or are scheduled for deletion.
func (p *restorePlan) endSecrets() {
	for _, d := range slices.Concat(p.secrets.resources, p.rewrittenSecrets()) {
		live, _ := d.live.(*Secret)
		next, ok := p.outcome(tableSecrets, d).(*Secret)
		switch {
		case !ok:
		case live == nil || live.Suffix != next.Suffix:
			p.noteEnding(endDeleted, valueChange(next))
			if p.keepsRevocations() {
				p.removeSecret(next)
				p.detach(next)
			}
		case live.DeletionDate != 0:
			if next.DeletionDate == 0 {
				p.noteEnding(EndPendingDeletion, valueChange(next))
			}
			if p.keepsRevocations() {
				secret := p.standalone(next)
				secret.Deleted, secret.DeletionDate = live.Deleted, live.DeletionDate
				p.write(tableSecrets, secret)
				p.detach(next)
			}
		}
	}
}

// rewrittenSecrets returns the secrets that are the same in both states, but that keepSecrets has written
// with their lineage. That cancels their deletion.
func (p *restorePlan) rewrittenSecrets() (same []pair) {
	for _, w := range p.writes {
		if s, ok := w.rec.(*Secret); ok && w.drop && s.DeletionDate != 0 {
			d := pair{p.live.get(tableSecrets, s.Account, s.Region, s.Name), s}
			if sameSettings(d.live, d.backup) && p.secrets.versionsOf(s) == nil {
				same = append(same, d)
			}
		}
	}
	return same
}

// detach repairs the links to a secret that is deleted or scheduled for deletion, which can have none. Its
// replicas are promoted. The live state has either done so too, or has deleted them.
func (p *restorePlan) detach(s *Secret) {
	if primary := p.backup.secretNamed(s.Account, s.Primary, s.Name); primary != nil {
		p.forgetReplica(primary, s.Region)
	}
	for _, r := range s.Replicas {
		if old := p.backup.secretNamed(s.Account, r.Region, s.Name); old != nil {
			if replica, ok := p.outcome(tableSecrets, pair{backup: old}).(*Secret); ok && replica.Primary == s.Region {
				p.write(tableSecrets, p.standalone(replica))
			}
		}
	}
}

// standalone returns a copy of a secret without a primary or replicas.
func (p *restorePlan) standalone(s *Secret) *Secret {
	next := *s
	next.Primary, next.Replicas = "", nil
	if s.Primary == "" {
		return &next
	}
	next.FormerPrimaries = NewRegions(append(s.FormerPrimaries.Names(), s.Primary))
	next.Collect = nextCollection(&next, p.backup.secretVersions(s))
	if s.Rotation != nil {
		next.Rotation = s.Rotation.Stopped()
	}
	return &next
}

// endParameters handles deleted parameters, also if their names are in use again.
func (p *restorePlan) endParameters() {
	for _, d := range p.parameters.resources {
		live, _ := d.live.(*Parameter)
		old, inBackup := d.backup.(*Parameter)
		if !inBackup || p.superseded[old] || (live != nil && !p.reusesNumbers(live, old)) {
			continue
		}
		p.noteEnding(endDeleted, valueChange(old))
		if p.keepsRevocations() {
			p.removeParameter(old)
		}
	}
}

// endKMIPObjects handles destroyed and deactivated objects. Compromised ones stay so with every choice.
func (p *restorePlan) endKMIPObjects() {
	for _, d := range p.kmipObjects {
		live, _ := d.live.(*KMIPObject)
		next, ok := p.outcome(tableKMIPObjects, d).(*KMIPObject)
		switch {
		case !ok:
		case live == nil:
			p.noteEnding(EndDestroyed, kmipObjectChange(next))
			p.omit(tableKMIPObjects, next)
			if destroyed := p.live.get(tableKMIPDestroyed, next.Group.Account, next.Group.Region, next.Group.Name, next.ID); destroyed != nil {
				p.amend(tableKMIPDestroyed, destroyed)
			}
		case live.isDeactivatedSince(next):
			p.noteEnding(endDeactivated, kmipObjectChange(next))
			p.amend(tableKMIPObjects, next.withStateOf(live, live.Metadata.State, KMIPAttribute.describesDeactivation))
		}
	}
}

// isDeactivatedSince reports whether an object was deactivated, or has got another date for that, since it was like old.
func (o *KMIPObject) isDeactivatedSince(old *KMIPObject) bool {
	if o.compromised() || old.Metadata.State >= kmipDeactivated {
		return false
	}
	return o.Metadata.State == kmipDeactivated || slices.ContainsFunc(o.Metadata.Attributes, func(a KMIPAttribute) bool {
		return a.Name == "Deactivation Date" && !slices.ContainsFunc(old.Metadata.Attributes, a.same)
	})
}

func (a KMIPAttribute) describesDeactivation() bool {
	return a.Name == "Activation Date" || a.Name == "Deactivation Date" || a.Name == "Revocation Reason"
}

// hasLeftEndedKey reports whether a moved value would return to a key or material that stays ended, or would
// have no other. A secret's version keeps its old data key when the secret gets another key.
func (p *restorePlan) hasLeftEndedKey(d pair) bool {
	if !p.keepsRevocations() {
		return false
	}
	old := ciphertextsOf(d.backup)
	remains := func(w WrappedKey) bool { return !p.staysEnded(w) }
	return !slices.ContainsFunc(old, remains) || slices.ContainsFunc(ciphertextsOnlyOf(d.backup, d.live), p.staysEnded)
}

// ciphertextsOnlyOf returns the ciphertexts of a value that its other record lacks.
func ciphertextsOnlyOf(value, other record) []WrappedKey {
	isShared := func(w WrappedKey) bool { return slices.ContainsFunc(ciphertextsOf(other), w.sameBlob) }
	return slices.DeleteFunc(slices.Clone(ciphertextsOf(value)), isShared)
}

// staysEnded reports whether a key is unusable after the rollback, or has had material retired since the backup.
// The machine cannot tell which material a ciphertext has.
func (p *restorePlan) staysEnded(w WrappedKey) bool {
	k := p.outcomeKey(w.keyID())
	if k == nil || k.State != awstypes.Enabled {
		return true
	}
	if k.External != nil {
		store, ok := p.live.get(tableCustomStores, k.Account, k.Region, k.External.Store).(*CustomKeyStore)
		return !ok || store.State == awstypes.Disconnected
	}
	return slices.ContainsFunc(indexed[*Material](p.backup, materialsByKey, k.MaterialOwner()), func(m *Material) bool {
		return p.live.get(tableRetirements, k.ID, m.ID) != nil && p.backup.get(tableRetirements, k.ID, m.ID) == nil
	})
}

// removesMaterialOf reports whether the rollback removes a live key, or its newest material.
func (p *restorePlan) removesMaterialOf(w WrappedKey) bool {
	live, ok := p.live.wrappingKey(w)
	next := p.outcomeKey(w.keyID())
	return ok && (next == nil || next.CurrentMaterial != live.CurrentMaterial)
}

func errMovedToRemovedKey(name string) *awstypes.Error {
	return conflictError("The value of " + name + " was moved from a key that stays ended to key material that the rollback would remove. " +
		"Restore with --keep-newer, or with --undo-revocations.")
}
