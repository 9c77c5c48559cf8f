package fsm

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The undo file of a rollback lacks both what that rollback has revived and what was written later. KeepNewer
// keeps the latter. It also keeps revived keys, which clients may have used since, but only for a waiting period.

// KnowsRevived reports whether a rollback has discarded source, and a restore of source can tell what that
// rollback has revived.
func (s *Snapshot) KnowsRevived(source *Snapshot) bool { return s.revivedUntil(source) != 0 }

func (s *Snapshot) revivedUntil(source *Snapshot) int64 {
	if !s.Contains(source.Position()) {
		return 0
	}
	return s.View().Meta().revivedUntil(source.Index())
}

// revivedUntil returns the time of the backup to which the cluster returned when it discarded the state
// at a log index. It is 0 if there is none, or if that backup is not from the cluster's history.
func (c *Cluster) revivedUntil(index uint64) int64 {
	r, _ := c.discardedBy(index)
	if r.To == 0 {
		return 0
	}
	return r.BackupTime
}

// isRevived reports whether a rollback has brought back a live record that the backup lacks. The log index
// alone does not tell, because a rollback also writes what it keeps. Nor does the date, because a single
// resource may have been restored since.
func (p *restorePlan) isRevived(rec record) bool {
	return p.revivedUntil != 0 && rec.mod() <= p.live.restored && createdAt(rec) <= p.revivedUntil
}

// hasNewerVersion reports whether a live secret or parameter has a version that the backup lacks, and
// that was not revived.
func (p *restorePlan) hasNewerVersion(diff *valueDiff, owner record) bool {
	return slices.ContainsFunc(diff.versionsOf(owner), func(d pair) bool { return d.live != nil && !p.isRevived(d.live) })
}

// isRevivedSecret is isRevived for a secret, whose record changes with its settings.
func (p *restorePlan) isRevivedSecret(s *Secret) bool {
	hasVersions := p.secrets.versionsOf(s) != nil
	return p.revivedUntil != 0 && (p.isRevived(s) || (hasVersions && !p.hasNewerVersion(&p.secrets, s)))
}

// isRevivedKey is isRevived for a key, whose record changes with its state and policy.
func (p *restorePlan) isRevivedKey(k *Key) bool {
	if p.revivedUntil == 0 || k.Created > p.revivedUntil {
		return false
	}
	materials := indexed[*Material](p.live, materialsByKey, k.MaterialOwner())
	if len(materials) == 0 {
		return p.isRevived(k)
	}
	return !slices.ContainsFunc(materials, func(m *Material) bool { return !p.isRevived(m) })
}

// isRevivedImport is isRevived for imported material, which its owner can import again.
func (p *restorePlan) isRevivedImport(k *Key, m *Material) bool {
	return k.Origin == awstypes.OriginExternal && p.isRevived(m)
}

// deleteAgain schedules the deletion of the kept keys that have k's ID. One that is pending keeps its date.
func (p *restorePlan) deleteAgain(k *Key) {
	set := p.outcomeSet(k)
	for _, kept := range set {
		next, live := *kept, keyIn(p.live.keySet(k), kept.Region)
		next.DeletionDate, next.PendingWindow = live.DeletionDate, maxPendingWindow
		next.fitDeletion(len(set), p.now)
		p.write(tableKeys, &next)
	}
}

// keysOfKeptValues returns a test for the IDs of the keys that must stay for good even if they were revived, because a kept
// value is encrypted under them.
func (p *restorePlan) keysOfKeptValues() func(id string) bool {
	wanted := map[string]bool{}
	isWanted := func(id string) bool { return wanted[id] }
	if p.revivedUntil == 0 {
		return isWanted
	}
	for _, table := range [...]uint8{tableSecretVersions, tableParameterVersions, tableKMIPObjects} {
		eachPair(p.live.tables[table], p.backup.tables[table], func(d pair) {
			if d.live == nil || !p.keepsEncryption(table, d) {
				return
			}
			for _, w := range ciphertextsOf(d.live) {
				_, id := w.keyID()
				wanted[id] = true
			}
		})
	}
	return isWanted
}

// keepsEncryption reports whether KeepNewer keeps the live ciphertext of a value in place of the backup's.
func (p *restorePlan) keepsEncryption(table uint8, d pair) bool {
	inBackup := d.backup != nil && (table == tableKMIPObjects || sameValue(d.live, d.backup))
	if inBackup {
		return isMoved(d) && p.encryptionFate(d) == FateKept
	}
	return !p.isRevived(d.live)
}
