package fsm

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// The period of automatic rotation, in days (AWS: EnableKeyRotation).
	minRotationPeriod = 90
	maxRotationPeriod = 2560
	// MaxOnDemandRotations limits the on-demand rotations over a key's lifetime. No setting changes
	// it (AWS: "Resource quotas").
	MaxOnDemandRotations = 25
	// minRotationGap is the minimum time between an on-demand rotation and the next automatic one,
	// in milliseconds (AWS: RotateKeyOnDemand, ConflictException).
	minRotationGap = 20 * 60 * 1000
)

// Rotation dates come from the leader's clock, which is in the command, and not from the machine's
// time. The machine's time never decreases, so a clock that was briefly far ahead would delay all
// later schedules.

// SetKeyRotation implements EnableKeyRotation and DisableKeyRotation. Enabling starts the period at
// the time of the call, even if rotation is already enabled. The leader therefore does not propose
// it for a call that keeps the period.
type SetKeyRotation struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	// Period is in days. 0 disables automatic rotation.
	Period uint16 `cbor:"4,keyasint"`
}

func (SetKeyRotation) command() (Type, uint8) { return TypeSetKeyRotation, 1 }

func (c SetKeyRotation) check() error {
	if c.Period != 0 && (c.Period < minRotationPeriod || c.Period > maxRotationPeriod) {
		return errors.New("not a period of rotation")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func setKeyRotation(t *txn, c *SetKeyRotation) (*awstypes.Error, error) {
	k, refusal := t.rotatingKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	changed := *k
	changed.RotationPeriod, changed.NextRotation = c.Period, 0
	if c.Period != 0 {
		changed.NextRotation = t.meta.Time + int64(c.Period)*day
	}
	t.put(tableKeys, &changed)
	return nil, nil
}

// rotatingKey returns the account's key if it is of a kind that rotates and in a state in
// which its rotation can be managed. The leader checks whether the kind of key rotates
// automatically, because a key never changes its kind.
func (t *txn) rotatingKey(account, region, id string) (*Key, *awstypes.Error) {
	k, refusal := t.key(account, region, id)
	if refusal == nil {
		refusal = refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion, awstypes.PendingImport, awstypes.Creating)
	}
	switch {
	case refusal != nil:
	case k.State == awstypes.Disabled:
		refusal = &awstypes.Error{Code: awstypes.CodeDisabled, Message: k.ARN() + " is disabled."}
	case k.Spec != awstypes.SymmetricDefault:
		refusal = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation}
	case k.Replica:
		refusal = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: k.ARN() + " is a multi-region replica key."}
	}
	return k, refusal
}

// RotateKeyOnDemand requests a rotation, which the leader then carries out.
type RotateKeyOnDemand struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
}

func (RotateKeyOnDemand) command() (Type, uint8) { return TypeRotateKeyOnDemand, 1 }

func (c RotateKeyOnDemand) check() error { return checkKeyRef(c.Account, c.Region, c.KeyID) }

func rotateKeyOnDemand(t *txn, c *RotateKeyOnDemand) (*awstypes.Error, error) {
	k, refusal := t.rotatingKey(c.Account, c.Region, c.KeyID)
	switch {
	case refusal != nil:
	case k.OnDemandCount >= MaxOnDemandRotations:
		refusal = limitExceeded("You have exceeded the number of on-demand rotations allowed for this KMS key.")
	case k.Origin == awstypes.OriginExternal && !t.pendingEverywhere(k):
		refusal = &awstypes.Error{Code: awstypes.CodeInvalidState, Message: "No available key material pending rotation for the key: " + k.ARN() + "."}
	case k.OnDemandStart != 0:
		refusal = conflictError("An on-demand rotation of " + k.ARN() + " is in progress.")
	case k.RotationPeriod != 0 && k.NextRotation-t.meta.Time <= minRotationGap:
		refusal = conflictError("An automatic rotation of " + k.ARN() + " is in progress or due within 20 minutes.")
	}
	if refusal != nil {
		return refusal, nil
	}
	asked := *k
	asked.OnDemandStart = max(t.meta.Time, 1)
	asked.OnDemandCount++
	t.put(tableKeys, &asked)
	t.createdIDs = []string{k.ID}
	return nil, nil
}

// RotateKey gives a key, and all related keys, new material, which encrypts from then on.
// Due is the date of the rotation: the key's NextRotation or OnDemandStart. The command is
// refused if the key no longer has this rotation, so that none is carried out twice. An
// automatic rotation is also refused before its date.
type RotateKey struct {
	Account  string                `cbor:"1,keyasint"`
	Region   string                `cbor:"2,keyasint"`
	KeyID    string                `cbor:"3,keyasint"`
	Type     awstypes.RotationType `cbor:"4,keyasint"`
	Due      int64                 `cbor:"5,keyasint"` // milliseconds since 1970
	Material Material              `cbor:"6,keyasint"`
}

func (RotateKey) command() (Type, uint8) { return TypeRotateKey, 1 }

func (c RotateKey) check() error {
	m := &c.Material
	switch {
	case m.KeyID != c.KeyID || len(m.ID) != 64 || len(m.Sealed) == 0 || m.ModIndex != 0:
		return errors.New("a rotation without a material of the key")
	case m.Seq != 0 || m.Rotated != 0 || m.RotationType != "":
		return errors.New("a rotation that says itself when it happens")
	case m.ValidTo != 0 || m.Description != "" || m.Pending || m.Region != "":
		return errors.New("a rotation to material that was imported")
	case len(m.Public) != 0:
		return errors.New("a rotation of an asymmetric key")
	case c.Type != awstypes.RotationAutomatic && c.Type != awstypes.RotationOnDemand:
		return errors.New("an unknown type of rotation")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func rotateKey(t *txn, c *RotateKey) (*awstypes.Error, error) {
	k, refusal := t.key(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	at, kind, ok := k.DueRotation()
	early := c.Type == awstypes.RotationAutomatic && t.meta.Time < c.Due
	if !ok || k.Origin != awstypes.OriginKMS || at != c.Due || kind != c.Type || early {
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "No such rotation of " + k.ARN() + " is due."}, nil
	}
	if t.state.get(tableMaterials, k.ID, c.Material.ID[:materialPrefix]) != nil {
		t.conflict = true
		return nil, nil
	}
	m := c.Material
	m.Seq, m.Rotated, m.RotationType = t.nextSeq(k.ID), t.meta.Time, c.Type
	rotated := *k
	rotated.CurrentMaterial = m.ID
	rotated.advance(c.Type, t.meta.Time)
	t.put(tableMaterials, &m)
	t.put(tableKeys, &rotated)
	for _, other := range t.related(k) {
		if other.Region != k.Region {
			changed := *other
			changed.CurrentMaterial = m.ID
			t.put(tableKeys, &changed)
		}
	}
	return nil, nil
}

// advance moves the key's schedule past a rotation that happened at now. An on-demand rotation does
// not change the automatic schedule. After an automatic rotation, the next one is due one period
// after its due date. If that is in the past, because the key was not enabled for a long time, the
// period starts at now.
func (k *Key) advance(kind awstypes.RotationType, now int64) {
	if kind == awstypes.RotationOnDemand {
		k.OnDemandStart = 0
		return
	}
	period := int64(k.RotationPeriod) * day
	k.NextRotation += period
	if k.NextRotation <= now {
		k.NextRotation = now + period
	}
}

// nextSeq is the number of the next material of a key, by its MaterialOwner.
func (t *txn) nextSeq(owner string) uint32 {
	o, _ := t.state.owned(materialsByKey, owner)
	if o == nil {
		return 0
	}
	_, last, ok := o.tree.Max()
	if !ok {
		return 0
	}
	return unpacked(last).(*Material).Seq + 1
}
