package fsm

import "github.com/kmsd/kmsd/internal/awstypes"

// VersionKeptRevocations is the first cluster version in which a rollback can keep revocations.
const VersionKeptRevocations uint32 = 15

// A RevocationChoice says what a rollback does with the things that were ended after the backup. Without
// a choice, the rollback is refused if there are any.
type RevocationChoice string

// The choices.
const (
	KeepRevocations RevocationChoice = "keep"
	UndoRevocations RevocationChoice = "undo"
)

// Revocations is the part of RestoreState that concerns them.
type Revocations struct {
	// Choice is always encoded, so that an empty struct differs from none.
	Choice RevocationChoice `cbor:"1,keyasint"`
	// BackupIndex is the backup's log index if the cluster's history contains the backup, and 0 otherwise.
	// The client decides that, because the marks of a history are not staged.
	BackupIndex uint64 `cbor:"2,keyasint,omitempty"`
}

// An Ending is something that the backup has in working order, and that the live state has ended. Its Fate
// is FateEnded or FateReinstated. Like changes, endings are part of a command's version.
type Ending struct {
	Change
	How string `json:"how"`
}

// The values of Ending.How.
const (
	EndDestroyed       = "destroyed"
	EndPendingDeletion = "pending deletion"

	endDeleted      = "deleted"
	endDisabled     = "disabled"
	endDisconnected = "disconnected"
	endDeactivated  = "deactivated"
	endClosed       = "closed"
	endAdded        = "added" // a block or a retirement
	endRetired      = "the material that would be current is retired"
	endReplaced     = "credential removed"
)

// The refusals that concern the choice.
var (
	ErrNoRevocationChoice = conflictError("The rollback would bring back what was revoked or deleted after the backup. Nothing was restored. " +
		"Run kmsd restore of the cluster's release, with --keep-revocations or --undo-revocations.")
	ErrNotThePast = conflictError("Revocations cannot be kept, because the backup is not an earlier state of what the cluster has now. Nothing was restored.")
)

// planRevocations lists the endings, and keeps them if that was chosen. It amends the records that keepNewer
// has left. TestEveryTableHasARevocationDecision says what happens to each table.
func (p *restorePlan) planRevocations() *awstypes.Error {
	p.endKeys()
	p.endGrants()
	p.endCustomStores()
	p.endAccounts()
	p.endAccessKeys()
	p.endIdentities()
	p.endProviders()
	p.endKMIPClients()
	p.endDeleted(tableKeyStores, tableOpenIDProviders, tableSAMLProviders, tableSignOn)
	p.endBlocksAndRetirements()
	p.endSecrets()
	p.endParameters()
	p.endKMIPObjects()
	if p.choice == "" && len(p.endings) > 0 {
		return ErrNoRevocationChoice
	}
	return nil
}

func (p *restorePlan) keepsRevocations() bool { return p.choice == KeepRevocations }

// noteEnding lists an ending.
func (p *restorePlan) noteEnding(how string, name Change) {
	name.Fate = FateReinstated
	if p.keepsRevocations() {
		name.Fate = FateEnded
	}
	p.endings = append(p.endings, Ending{name, how})
}

// amend is write, if revocations are kept.
func (p *restorePlan) amend(table uint8, rec record) {
	if p.keepsRevocations() {
		p.write(table, rec)
	}
}

// omit is remove, if revocations are kept. rec may be nil.
func (p *restorePlan) omit(table uint8, rec record) {
	if p.keepsRevocations() && rec != nil {
		p.remove(table, rec)
	}
}

// eachOutcome yields the differing records of a table: the live one, and the one that the plan leaves so far.
// Either may be nil.
func eachOutcome[R record](p *restorePlan, table uint8, yield func(live, next R)) {
	for _, d := range differing(table, p.live, p.backup) {
		live, _ := d.live.(R)
		next, _ := p.outcome(table, d).(R)
		yield(live, next)
	}
}

// endDeleted handles tables whose deleted records leave nothing to repair.
func (p *restorePlan) endDeleted(tables ...uint8) {
	for _, table := range tables {
		for _, d := range differing(table, p.live, p.backup) {
			if d.live == nil {
				p.noteEnding(endDeleted, p.name(d.backup))
				p.omit(table, d.backup)
			}
		}
	}
}

// endBlocksAndRetirements handles the records that end something by existing.
func (p *restorePlan) endBlocksAndRetirements() {
	stays := func(table uint8, rec record, account string) {
		if p.outcome(tableAccounts, pair{&Account{ID: account}, p.backup.get(tableAccounts, account)}) != nil {
			p.noteEnding(endAdded, p.name(rec))
			p.amend(table, rec)
		}
	}
	eachOutcome(p, tableSubjectBlocks, func(live, next *SubjectBlock) {
		if live != nil && !live.Lifted && (next == nil || next.Lifted) {
			stays(tableSubjectBlocks, live, live.Account)
		}
	})
	eachOutcome(p, tableRetirements, func(live, next *Retirement) {
		if live != nil && next == nil {
			stays(tableRetirements, live, live.Account)
		}
	})
}
