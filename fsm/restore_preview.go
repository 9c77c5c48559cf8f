package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
)

// A RestorePreview is what RestoreState would do. It ignores the last use of keys and credentials.
type RestorePreview struct {
	Changes []Change
	Endings []Ending
	// Digest is the value for RestoreOptions.Changes.
	Digest [32]byte

	plan *restorePlan
}

// PreviewRestore plans the replacement of s with backup, as the newest version of RestoreState would that the
// cluster version of s allows. It lists the endings at any cluster version. The error is the
// *awstypes.Error with which the command would be refused.
func (s *Snapshot) PreviewRestore(backup *Snapshot, keepNewer bool, choice RevocationChoice) (*RestorePreview, error) {
	other := state{root: *backup.root}
	if other.seed != s.root.seed { // the backup is from another cluster
		other.reseed(s.root.seed, other.index)
	}
	version := s.View().ClusterVersion()
	plan, refusal := planRestore(s.root, &other.root, restoreRules{
		keepsNewer: keepNewer, movesValues: version >= VersionValueRestores, keepsCompromises: version >= VersionHistory,
		findsEndings: true, choice: choice, now: s.root.time, revivedUntil: s.revivedUntil(backup),
	})
	if refusal != nil {
		return nil, refusal
	}
	preview := &RestorePreview{Changes: plan.changes, Endings: plan.endings, Digest: plan.digest(), plan: plan}
	if version < VersionKeptRevocations {
		preview.Digest = DigestChanges(plan.changes)
	}
	return preview, nil
}

// PlanRestore returns the changes of a restore that undoes revocations. Without keepNewer, there is never an error.
func (s *Snapshot) PlanRestore(backup *Snapshot, keepNewer bool) ([]Change, error) {
	preview, err := s.PreviewRestore(backup, keepNewer, UndoRevocations)
	if err != nil {
		return nil, err
	}
	return preview.Changes, nil
}

// Outcome returns the accounts' records as the restore would leave them.
func (r *RestorePreview) Outcome() *Snapshot {
	next := state{root: *r.plan.live, epoch: ^uint64(0)} // no machine has this epoch, so every write copies
	next.adopt(r.plan.backup, next.index)
	next.write(next.index, r.plan.writes)
	return &Snapshot{root: &next.root}
}

// digest extends DigestChanges with the endings that the restore undoes, and with the permissions that it replaces.
// The endings that it keeps are left out, so that clients may go on revoking in the meantime.
func (p *restorePlan) digest() [32]byte {
	changes := slices.Clip(p.changes)
	for _, e := range p.endings {
		if e.Fate == FateReinstated {
			e.Kind += ", " + e.How
			changes = append(changes, e.Change)
		}
	}
	listed := DigestChanges(changes)
	return sha256.Sum256(append(listed[:], p.replaced[:]...))
}

// noteReplaced adds what decides about access in a live record that is reverted to the digest. The list of
// changes alone would be the same after a second change to that record.
func (p *restorePlan) noteReplaced(live record) {
	if !p.findsEndings {
		return
	}
	buf := bytes.NewBuffer(slices.Clone(p.replaced[:]))
	switch r := live.(type) {
	case *Key:
		tags, _ := p.live.get(tableTags, r.Region, r.ID).(*tagSet)
		encode(buf, permissions{r.PolicyHash, cmp.Or(tags, new(tagSet)).Tags})
	case *Secret:
		encode(buf, permissions{r.PolicyHash, r.Tags})
	case *Parameter:
		encode(buf, permissions{r.Share.Hash, r.Tags})
	default:
		encode(buf, live)
	}
	p.replaced = sha256.Sum256(buf.Bytes())
}

// permissions are the parts of a key or value that decide about access. Rotations and new versions leave them unchanged.
type permissions struct {
	Policy [32]byte `cbor:"1,keyasint"`
	Tags   []Tag    `cbor:"2,keyasint,omitempty"` // a member that has loaded a snapshot has nil for an empty list
}

// matches reports whether the operator has seen this plan. Without endings, the bare list is enough: that is
// what stored data has in the command's earlier versions, and what a client of f8cddcc2 sends.
func (p *restorePlan) matches(seen [32]byte) bool {
	if seen == [32]byte{} || (p.findsEndings && seen == p.digest()) {
		return true
	}
	return len(p.endings) == 0 && seen == DigestChanges(p.changes)
}
