package fsm

import (
	"crypto/sha256"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Related multi-Region keys are the keys with one ID in several Regions: one primary and its
// replicas (AWS: "Multi-Region keys in AWS KMS"). They share ID, material, spec, usage, origin and
// rotation. Everything else is per key. Materials are stored by key ID, so all keys of a set share
// them. Imported materials are stored by Region and ID. Only the primary holds the rotation
// schedule and the count of on-demand rotations.
//
// A command that adds a key to a set, removes one or changes the primary rewrites all keys of the
// set. A concurrent command that read any of them therefore conflicts and is evaluated again.

// relatedIndexEntries returns a multi-Region key's entry in the index of related keys.
func (k *Key) relatedIndexEntries() []indexEntry {
	if !k.MultiRegion {
		return nil
	}
	return []indexEntry{{index: relatedByID, owner: k.ID, key: k.Region}}
}

// related returns the keys of a multi-Region key's set, itself included, in the order
// of their Regions; none for a key of a single Region.
func (t *txn) related(k *Key) []*Key {
	if !k.MultiRegion {
		return nil
	}
	records := t.owned(relatedByID, k.ID)
	out := make([]*Key, len(records))
	for i, rec := range records {
		out[i] = rec.(*Key)
	}
	return out
}

// touch rewrites all other keys of k's set unchanged, which updates their ModIndex.
func (t *txn) touch(k *Key) {
	for _, other := range t.related(k) {
		if other.Region != k.Region {
			same := *other
			t.put(tableKeys, &same)
		}
	}
}

// Related returns the keys of a multi-Region key's set, itself included, in the order
// of their Regions; none for a key of a single Region.
func (v *View) Related(k *Key) []*Key {
	if !k.MultiRegion {
		return nil
	}
	found, _ := v.page(relatedByID, "", maxRelated, k.ID)
	return cast[*Key](found)
}

// maxRelated limits the keys of a set. It is higher than the number of AWS Regions. A limit is
// needed because kmsd can be configured to serve any Region name.
const maxRelated = 100

// Primary returns the key that holds k's rotation schedule: the primary of its set, or k itself if
// it is a single-Region key.
func (v *View) Primary(k *Key) *Key {
	if !k.Replica {
		return k
	}
	for _, other := range v.Related(k) {
		if !other.Replica {
			return other
		}
	}
	panic("kmsd: replica without a primary")
}

// ReplicateKey creates a replica of a multi-Region primary key in another Region. The shared
// properties are copied from the primary.
type ReplicateKey struct {
	Account       string `cbor:"1,keyasint"`
	Region        string `cbor:"2,keyasint"` // the primary's
	KeyID         string `cbor:"3,keyasint"`
	ReplicaRegion string `cbor:"4,keyasint"`
	Created       int64  `cbor:"5,keyasint"` // milliseconds since 1970
	Description   string `cbor:"6,keyasint,omitempty"`
	Policy        string `cbor:"7,keyasint"`
	Tags          []Tag  `cbor:"8,keyasint,omitempty"`
}

func (ReplicateKey) command() (Type, uint8) { return TypeReplicateKey, 1 }

func (c ReplicateKey) check() error { return checkMove(c.Account, c.Region, c.KeyID, c.ReplicaRegion) }

// checkMove checks a command about a multi-Region key in two Regions.
func checkMove(account, region, id, other string) error {
	switch {
	case !strings.HasPrefix(id, "mrk-"):
		return errors.New("not a multi-Region key")
	case !awstypes.ValidRegion(other) || other == region:
		return errors.New("not another Region")
	}
	return checkKeyRef(account, region, id)
}

func replicateKey(t *txn, c *ReplicateKey) (*awstypes.Error, error) {
	k, refusal := t.primaryKey(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseState(k, awstypes.Updating)
	}
	if refusal != nil {
		return refusal, nil
	}
	if t.state.get(tableKeys, c.ReplicaRegion, c.KeyID) != nil {
		return &awstypes.Error{Code: awstypes.CodeAlreadyExists,
			Message: "Unable to replicate key " + k.ARN() + " to region " + c.ReplicaRegion + ", as it already exist."}, nil
	}
	if len(t.related(k)) >= maxRelated {
		return limitExceeded("You have exceeded the number of related multi-Region keys allowed for this KMS key."), nil
	}
	replica := &Key{
		Account: k.Account, Region: c.ReplicaRegion, ID: k.ID, Created: c.Created, Description: c.Description,
		Spec: k.Spec, Usage: k.Usage, Origin: k.Origin, Manager: k.Manager, State: awstypes.Enabled, MultiRegion: true, Replica: true,
		PolicyHash: sha256.Sum256([]byte(c.Policy)), CurrentMaterial: k.CurrentMaterial,
	}
	if refusal := t.checkNewKey(&CreateKey{Key: *replica, Policy: c.Policy, Tags: c.Tags}); refusal != nil {
		return refusal, nil
	}
	t.touch(replica)
	t.addMaterialPlaceholders(replica, k)
	t.putNewKey(replica, c.Policy, c.Tags)
	t.createdIDs = []string{replica.ID, replica.Region}
	return t.checkDescription(replica), nil
}

// primaryKey returns the account's key if it is a usable multi-Region primary.
func (t *txn) primaryKey(account, region, id string) (*Key, *awstypes.Error) {
	k, refusal := t.key(account, region, id)
	if refusal == nil {
		refusal = refuseUnusable(k)
	}
	if refusal == nil && (!k.MultiRegion || k.Replica) {
		refusal = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: k.ARN() + " is not a multi-region primary key."}
	}
	return k, refusal
}

// refuseUnusable refuses a key that cryptographic operations would refuse.
func refuseUnusable(k *Key) *awstypes.Error {
	if k.State == awstypes.Disabled {
		return &awstypes.Error{Code: awstypes.CodeDisabled, Message: k.ARN() + " is disabled."}
	}
	return refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion, awstypes.PendingImport, awstypes.Creating)
}

// UpdatePrimaryRegion makes a replica the primary of its set, and the primary a replica. The
// rotation schedule moves to the new primary.
type UpdatePrimaryRegion struct {
	Account       string `cbor:"1,keyasint"`
	Region        string `cbor:"2,keyasint"` // the primary's
	KeyID         string `cbor:"3,keyasint"`
	PrimaryRegion string `cbor:"4,keyasint"` // the replica's
}

func (UpdatePrimaryRegion) command() (Type, uint8) { return TypeUpdatePrimaryRegion, 1 }

func (c UpdatePrimaryRegion) check() error {
	return checkMove(c.Account, c.Region, c.KeyID, c.PrimaryRegion)
}

func updatePrimaryRegion(t *txn, c *UpdatePrimaryRegion) (*awstypes.Error, error) {
	k, refusal := t.primaryKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	replica, refusal := t.key(c.Account, c.PrimaryRegion, c.KeyID)
	if refusal == nil {
		refusal = refuseUnusable(replica)
	}
	if refusal != nil {
		return refusal, nil
	}
	t.touch(k)
	old, primary := *k, *replica
	movePrimary(&old, &primary)
	t.put(tableKeys, &old)
	t.put(tableKeys, &primary)
	return nil, nil
}

// movePrimary exchanges the roles of two keys of a set.
func movePrimary(from, to *Key) {
	from.Replica, to.Replica = true, false
	to.RotationPeriod, to.NextRotation = from.RotationPeriod, from.NextRotation
	to.OnDemandStart, to.OnDemandCount = from.OnDemandStart, from.OnDemandCount
	from.RotationPeriod, from.NextRotation, from.OnDemandStart, from.OnDemandCount = 0, 0, 0, 0
}

// removeFromSet removes a destroyed key from its set, and reports whether other keys still use the
// set's materials. If it was the last replica of a primary in PendingReplicaDeletion, the primary's
// waiting period begins.
func (t *txn) removeFromSet(k *Key) (shared bool) {
	related := t.related(k)
	for _, other := range related {
		if other.Region == k.Region {
			continue
		}
		left := *other
		if left.State == awstypes.PendingReplicaDeletion && len(related) == 2 {
			left.State, left.DeletionDate = awstypes.PendingDeletion, t.meta.Time+int64(left.PendingWindow)*day
		}
		t.put(tableKeys, &left)
	}
	return len(related) > 1
}
