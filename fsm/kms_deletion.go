package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// day and hour are in milliseconds, as all times of the state are.
const (
	hour = int64(3_600_000)
	day  = 24 * hour
)

// The waiting period of a deletion, in days (AWS: ScheduleKeyDeletion).
const (
	minPendingWindow = 7
	maxPendingWindow = 30
)

// ScheduleKeyDeletion schedules the deletion of a key. The command carries the date, because the
// leader's response includes it. The date must be at least Window days after the command's time. A
// multi-Region primary key has no date until all its replicas have been deleted.
type ScheduleKeyDeletion struct {
	Account      string `cbor:"1,keyasint"`
	Region       string `cbor:"2,keyasint"`
	KeyID        string `cbor:"3,keyasint"`
	Window       uint16 `cbor:"4,keyasint"` // days
	DeletionDate int64  `cbor:"5,keyasint"` // milliseconds since 1970
}

func (ScheduleKeyDeletion) command() (Type, uint8) { return TypeScheduleKeyDeletion, 1 }

func (c ScheduleKeyDeletion) check() error {
	if c.Window < minPendingWindow || c.Window > maxPendingWindow || c.DeletionDate <= 0 {
		return errors.New("a deletion outside its waiting period")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func scheduleKeyDeletion(t *txn, c *ScheduleKeyDeletion) (*awstypes.Error, error) {
	k, refusal := t.keyNotPendingDeletion(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseState(k, awstypes.Updating)
	}
	if refusal == nil && c.DeletionDate < t.meta.Time+int64(c.Window)*day {
		refusal = errWithinWindow()
	}
	if refusal != nil {
		return refusal, nil
	}
	waiting := *k
	waiting.State, waiting.DeletionDate, waiting.PendingWindow = awstypes.PendingDeletion, c.DeletionDate, c.Window
	if !k.Replica && len(t.related(k)) > 1 {
		waiting.State, waiting.DeletionDate = awstypes.PendingReplicaDeletion, 0
	}
	t.put(tableKeys, &waiting)
	t.createdIDs = []string{k.ID}
	return nil, nil
}

func errWithinWindow() *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: "The deletion date lies within the waiting period."}
}

// CancelKeyDeletion cancels the deletion of a key. The key is then disabled, or in PendingImport if
// it has no material. Its rotation schedule is unchanged.
type CancelKeyDeletion struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
}

func (CancelKeyDeletion) command() (Type, uint8) { return TypeCancelKeyDeletion, 1 }

func (c CancelKeyDeletion) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func cancelKeyDeletion(t *txn, c *CancelKeyDeletion) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseUndeleted(k)
	}
	if refusal != nil {
		return refusal, nil
	}
	kept := *k
	kept.State, kept.DeletionDate, kept.PendingWindow = awstypes.Disabled, 0, 0
	if kept.CurrentMaterial == "" || kept.Incomplete {
		kept.State = awstypes.PendingImport
	}
	t.put(tableKeys, &kept)
	t.createdIDs = []string{k.ID}
	return nil, nil
}

// refuseUndeleted refuses a key that is not pending deletion.
func refuseUndeleted(k *Key) *awstypes.Error {
	if k.State == awstypes.PendingDeletion || k.State == awstypes.PendingReplicaDeletion {
		return nil
	}
	return &awstypes.Error{Code: awstypes.CodeInvalidState, Message: k.ARN() + " is not pending deletion."}
}

// deletionGrace is the minimum time between a key's deletion date and its destruction. No key is
// destroyed early as long as the clock error that all members share is smaller than this.
const deletionGrace = hour

// DeleteKey destroys a key whose waiting period is over, along with its aliases, grants and other
// dependent records. The leader proposes it once the clocks of a majority have passed the date. It
// is refused unless the key still has this deletion date and the command's time is at least an hour
// later.
type DeleteKey struct {
	Account      string `cbor:"1,keyasint"`
	Region       string `cbor:"2,keyasint"`
	KeyID        string `cbor:"3,keyasint"`
	DeletionDate int64  `cbor:"4,keyasint"` // milliseconds since 1970
}

func (DeleteKey) command() (Type, uint8) { return TypeDeleteKey, 1 }

func (c DeleteKey) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func deleteKey(t *txn, c *DeleteKey) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseUndeleted(k)
	}
	if refusal == nil {
		refusal = refuseState(k, awstypes.PendingReplicaDeletion)
	}
	if refusal == nil && (k.DeletionDate != c.DeletionDate || t.meta.Time < c.DeletionDate+deletionGrace) {
		refusal = &awstypes.Error{Code: awstypes.CodeInvalidState, Message: k.ARN() + " is pending deletion."}
	}
	if refusal != nil {
		return refusal, nil
	}
	t.destroy(k)
	return nil, nil
}

// destroy removes a key, its aliases, tags and grants, and its use of a policy. It removes
// the materials unless a related key shares them.
func (t *txn) destroy(k *Key) {
	t.drop(tableKeys, k)
	shared := t.removeFromSet(k)
	if !shared || k.materialRegion() != "" {
		t.destroyMaterials(k)
	}
	for _, a := range t.owned(aliasesByKey, k.Account, k.Region, k.ID) {
		t.drop(tableAliases, a)
	}
	if s := t.state.get(tableTags, k.Region, k.ID); s != nil {
		t.drop(tableTags, s)
	}
	for _, g := range t.owned(grantsByKey, k.Region, k.ID) {
		t.drop(tableGrants, g)
	}
	t.dropUsage(k.Region, k.ID)
	t.updatePolicyRefs([][32]byte{k.PolicyHash}, nil, nil)
}

// destroyMaterials removes the materials that no other key shares.
func (t *txn) destroyMaterials(k *Key) {
	materials := t.owned(materialsByKey, k.MaterialOwner())
	for _, m := range materials {
		t.drop(tableMaterials, m)
	}
	if len(materials) > 0 {
		t.erase(k.ID)
	}
}

// owned returns the records of an owner's index in their order.
func (t *txn) owned(index uint8, owner ...string) []record {
	return indexed[record](&t.state.root, index, owner...)
}
