package fsm

import (
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// RestoreCluster turns the state of another cluster, or an earlier state of this one, into a new
// cluster. The new cluster has one member, and new CA and gossip keys. Former members are no longer
// accepted, and sessions become invalid. Key deletion, expiry and rotation are paused until
// ResumeDue.
type RestoreCluster struct {
	// Node is the only member.
	Node       NodeRecord `cbor:"1,keyasint"`
	Authority  Authority  `cbor:"2,keyasint"`
	GossipKeys GossipKeys `cbor:"3,keyasint"`
	// ClusterVersion is the highest version that the member supports.
	ClusterVersion uint32 `cbor:"4,keyasint"`
	// TakeOver keeps the existing sessions and grant tokens valid, and gives every account a notice.
	TakeOver bool `cbor:"5,keyasint,omitempty"`
	// TakeOvers replace those of the state, so a cluster that is made from a backup fences nothing.
	TakeOvers []TakeOver `cbor:"6,keyasint,omitempty"`
	// Rehearsal makes the cluster a copy that must not affect anything that the original uses.
	Rehearsal bool `cbor:"7,keyasint,omitempty"`
	// InPlace is set if the state is from a member's disk instead of a backup.
	InPlace bool `cbor:"8,keyasint,omitempty"`
}

func (c RestoreCluster) command() (Type, uint8) {
	if c.Rehearsal || c.InPlace {
		return TypeRestoreCluster, 5
	}
	if len(c.TakeOvers) > 0 {
		return TypeRestoreCluster, 4
	}
	if c.TakeOver {
		return TypeRestoreCluster, 3
	}
	if c.ClusterVersion >= VersionBackupCoverage {
		return TypeRestoreCluster, 2
	}
	return TypeRestoreCluster, 1
}

func (c RestoreCluster) check() error {
	n := &c.Node
	if n.SPKI == [32]byte{} || n.NextSPKI != [32]byte{} || n.ModIndex != 0 || c.Authority.ModIndex != 0 || c.GossipKeys.ModIndex != 0 {
		return errors.New("a restored cluster with an old member or old keys")
	}
	return errors.Join(checkMemberID(n.ID), checkAddresses(n.Address, n.APIAddress), c.Authority.check(), c.GossipKeys.check(),
		checkTakeOvers(c.TakeOvers))
}

func restoreCluster(t *txn, c *RestoreCluster) (*awstypes.Error, error) {
	return c.apply(t, func(*Cluster) {})
}

// restoreClusterWithSeries also separates the new cluster's automatic backups from those of the old
// one, which may still run. Backups on the disks of former members no longer count.
func restoreClusterWithSeries(t *txn, c *RestoreCluster) (*awstypes.Error, error) {
	return c.apply(t, func(next *Cluster) {
		next.BackupSeries = &BackupSeries{ID: seriesID(c.Node.ID)}
		next.KeptBackup, next.RegularBackups, next.BackedUp = nil, nil, next.BackedUpOffNodes
		next.Files = nil
	})
}

// apply makes the new cluster. adjust changes its record before that is written.
func (c *RestoreCluster) apply(t *txn, adjust func(next *Cluster)) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	switch {
	case !ok:
		return notFound("There is no cluster yet."), nil
	case c.ClusterVersion < existing.ClusterVersion:
		return conflictError("The state is of a newer cluster version than the node supports."), nil
	case t.state.get(tableNodes, c.Node.ID) != nil || t.state.get(tableRemoved, c.Node.ID) != nil:
		return conflictError("The node " + c.Node.ID + " is, or was, a member already."), nil
	}
	t.dropAll(tableNodes, tableJoinTokens, tableConsoleLinks)
	next := *existing
	next.ClusterVersion, next.RestoreEpoch, next.Suspended = c.ClusterVersion, existing.RestoreEpoch+1, t.now
	next.RootRotation = nil // the new member's disk has only the active root key
	next.TakeOvers = c.TakeOvers
	next.Rehearsal = c.Rehearsal
	next.SuspendedInPlace = c.InPlace && !existing.mayBeCopy()
	adjust(&next)
	if c.TakeOver {
		next.TakenOver, next.TakeOverEpoch = t.meta.Time, next.Epoch()
		t.noticeNewCluster(0)
	}
	if c.ClusterVersion >= VersionHistory {
		t.addMark(markOfNode(c.Node.ID))
	}
	t.put(tableMeta, &next)
	t.put(tableNodes, &c.Node)
	t.put(tableAuthority, &c.Authority)
	t.put(tableGossipKeys, &c.GossipKeys)
	return nil, nil
}

// Rehearsal reports whether the cluster was restored as a rehearsal. The read set and MaxIndex do not change.
func (v *View) Rehearsal() bool {
	c, ok := v.root.get(tableMeta, "cluster").(*Cluster)
	return ok && c.Rehearsal
}

// MayBeCopy reports whether the cluster was created from a backup and has not resumed since, so that its original
// may still run. Before cluster version VersionCheckedBackups, a recovery looks the same. The read set and MaxIndex
// do not change.
func (v *View) MayBeCopy() bool {
	c, ok := v.root.get(tableMeta, "cluster").(*Cluster)
	return ok && c.mayBeCopy()
}

func (c *Cluster) mayBeCopy() bool {
	return c.Suspended != 0 && c.RestoreEpoch > 0 && !c.SuspendedInPlace
}

// ResumeDue resumes the scheduled tasks (key deletion, expiry and rotation) after a restore. If
// they are not paused, it changes nothing.
type ResumeDue struct{}

func (ResumeDue) command() (Type, uint8) { return TypeResumeDue, 1 }

func (ResumeDue) check() error { return nil }

func resumeDue(t *txn, _ *ResumeDue) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	if existing.Suspended != 0 {
		next := *existing
		next.Suspended = 0
		t.put(tableMeta, &next)
	}
	return nil, nil
}

// RecordBackup notes that a backup was made. A backup that is older than the last known one
// changes nothing.
type RecordBackup struct {
	Made int64 `cbor:"1,keyasint"` // milliseconds since 1970
	// Keep is the backup's retention in milliseconds, and Index is the last log index that it
	// includes. Both are 0 for a backup that a client downloaded.
	Keep  int64  `cbor:"2,keyasint,omitempty"`
	Index uint64 `cbor:"3,keyasint,omitempty"`
}

func (c RecordBackup) command() (Type, uint8) {
	if c.Keep == 0 {
		return TypeRecordBackup, 1
	}
	return TypeRecordBackup, 2
}

func (c RecordBackup) check() error {
	if c.Made <= 0 || c.Keep < 0 || (c.Keep == 0) != (c.Index == 0) {
		return errors.New("a backup without its time, or without its index")
	}
	return nil
}

func recordBackup(t *txn, c *RecordBackup) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := existing.withBackup(BackupMark{Made: min(c.Made, t.now), Index: c.Index}, c.Keep)
	if next.LastBackup != existing.LastBackup || next.KeptBackup != existing.KeptBackup {
		t.put(tableMeta, next)
	}
	return nil, nil
}

// withBackup returns a copy of c that records a backup. retention is as RecordBackup.Keep.
func (c *Cluster) withBackup(backup BackupMark, retention int64) *Cluster {
	next := *c
	next.LastBackup = max(c.LastBackup, backup.Made)
	if kept := c.KeptBackup; retention > 0 && (kept == nil || backup.Index > kept.Index) {
		next.KeptBackup = &KeptBackup{Made: backup.Made, Keep: retention, Index: backup.Index}
	}
	return &next
}

// MaxRecipients limits the number of backup recipients. maxRecipient limits the length of each, in
// bytes; age's post-quantum recipients have about 2,000.
const (
	MaxRecipients = 16
	maxRecipient  = 4 << 10
)

// SetRecipients replaces the public keys that backups are encrypted to from then on.
type SetRecipients struct {
	Recipients []string `cbor:"1,keyasint"`
}

func (SetRecipients) command() (Type, uint8) { return TypeSetRecipients, 1 }

func (c SetRecipients) check() error {
	if len(c.Recipients) == 0 || len(c.Recipients) > MaxRecipients {
		return errors.New("backups for nobody, or for too many")
	}
	for _, r := range c.Recipients {
		if r == "" || len(r) > maxRecipient {
			return errors.New("not a recipient")
		}
	}
	return nil
}

func setRecipients(t *txn, c *SetRecipients) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := *existing
	next.Recipients, next.RecipientsFrom = c.Recipients, 0
	t.noteNewRecipients(existing, &next)
	t.put(tableMeta, &next)
	return nil, nil
}

// SetRecovery replaces the public key of the recovery identity. Later backups are encrypted to the
// new key instead of the old one. Other recipients are unchanged.
type SetRecovery struct {
	Recipient string `cbor:"1,keyasint"`
}

func (SetRecovery) command() (Type, uint8) { return TypeSetRecovery, 1 }

func (c SetRecovery) check() error { return SetRecipients{Recipients: []string{c.Recipient}}.check() }

func setRecovery(t *txn, c *SetRecovery) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := *existing
	next.RecoveryRecipient, next.RecipientsFrom = c.Recipient, 0
	if len(existing.Recipients) > 0 {
		others := slices.DeleteFunc(slices.Clone(existing.Recipients), func(r string) bool { return r == existing.RecoveryRecipient || r == c.Recipient })
		next.Recipients = append([]string{c.Recipient}, others...)
		if len(next.Recipients) > MaxRecipients {
			return conflictError("There are " + strconv.Itoa(MaxRecipients) + " other recipients of backups already."), nil
		}
	}
	t.noteNewRecipients(existing, &next)
	t.put(tableMeta, &next)
	return nil, nil
}
