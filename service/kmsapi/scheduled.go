package kmsapi

import (
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// Due returns the scheduled tasks that the leader runs on keys: deletion, expiration of imported
// material, and rotation.
func Due(cfg Config) []*service.DueWork {
	a := newAPI(cfg)
	return []*service.DueWork{
		{Event: "DeleteKey", Find: dueDeletions, Due: deletionDue, Plan: deleteKey, Affected: deletedAliases, Then: a.discardHSMKey},
		{Event: "DeleteExpiredKeyMaterial", Find: (*fsm.View).DueExpiries, Due: (*fsm.Key).DueExpiry, Plan: a.deleteExpired},
		{Event: "RotateKey", Find: (*fsm.View).DueRotations, Due: rotationDue, Plan: a.rotateKey, Elsewhere: synchronized},
	}
}

// deletionGrace is the delay between a key's DeletionDate and its destruction, in milliseconds, so
// that a clock adjustment does not destroy a key too early. AWS takes up to a day.
const deletionGrace = int64(time.Hour / time.Millisecond)

func dueDeletions(v *fsm.View, at int64, limit int) []*fsm.Key {
	return v.DueDeletions(at-deletionGrace, limit)
}

func deletionDue(k *fsm.Key) (at int64, ok bool) {
	return k.DeletionDate + deletionGrace, k.State == awstypes.PendingDeletion
}

// deleteKey destroys a key whose waiting period is over (CloudTrail: DeleteKey). The key's tags go with it, so the
// record keeps the prefix, which decides who may ask about the erasure.
func deleteKey(v *fsm.View, k *fsm.Key, _ int64, details *audit.Params) (fsm.Args, error) {
	details.String("keyId", k.ID)
	prefix := ""
	if values := ownership.Values(v.Tags(k.Region, k.ID), func(t fsm.Tag) (string, string) { return t.Key, t.Value }); len(values) == 1 {
		prefix = values[0]
	}
	details.String("kmsdPrefix", prefix)
	return fsm.DeleteKey{Account: k.Account, Region: k.Region, KeyID: k.ID, DeletionDate: k.DeletionDate}, nil
}

// deletedAliases returns the aliases that go with a key. The records of their creation may have expired long ago.
func deletedAliases(v *fsm.View, k *fsm.Key) (list []audit.Resource) {
	const maxRecorded = 100
	aliases, _ := v.ListKeyAliases(k.Account, k.Region, k.ID, "", maxRecorded)
	for _, a := range aliases {
		list = append(list, audit.Resource{Account: k.Account, ARN: a.ARN()})
	}
	return list
}

// rotationDue returns when the key's next rotation is due. An on-demand rotation is due
// immediately.
func rotationDue(k *fsm.Key) (at int64, ok bool) {
	at, kind, ok := k.DueRotation()
	if kind == awstypes.RotationOnDemand {
		at = 0
	}
	return at, ok
}

// rotateKey gives a key new material (CloudTrail: RotateKey).
func (a *api) rotateKey(_ *fsm.View, k *fsm.Key, now int64, details *audit.Params) (fsm.Args, error) {
	due, kind, _ := k.DueRotation()
	if k.Origin == awstypes.OriginExternal {
		rotationDetails(k, kind, k.PendingMaterial, details)
		return fsm.RotateImportedKey{Account: k.Account, Region: k.Region, KeyID: k.ID, MaterialID: k.PendingMaterial, Due: due}, nil
	}
	material, err := a.newMaterial(k.ID, k.Spec, now)
	if err != nil {
		return nil, err
	}
	rotationDetails(k, kind, material.ID, details)
	return fsm.RotateKey{Account: k.Account, Region: k.Region, KeyID: k.ID, Type: kind, Due: due, Material: *material}, nil
}

func rotationDetails(k *fsm.Key, kind awstypes.RotationType, next string, details *audit.Params) {
	details.String("rotationType", string(kind))
	details.String("keyOrigin", string(k.Origin))
	details.String("previousKeyMaterialId", k.CurrentMaterial)
	details.String("currentKeyMaterialId", next)
	details.String("keyId", k.ID)
}

// deleteExpired deletes the key's material with the earliest expiration (CloudTrail:
// DeleteExpiredKeyMaterial).
func (a *api) deleteExpired(v *fsm.View, k *fsm.Key, _ int64, details *audit.Params) (fsm.Args, error) {
	list, _ := v.Materials(k.MaterialOwner(), 0, maxMaterials)
	for _, m := range list {
		if m.ValidTo == k.NextExpiry {
			details.String("keyId", k.ID)
			details.String("keyMaterialId", m.ID)
			return fsm.DeleteExpiredKeyMaterial{Account: k.Account, Region: k.Region, KeyID: k.ID, MaterialID: m.ID, ValidTo: m.ValidTo}, nil
		}
	}
	return nil, fmt.Errorf("kmsd: no material of key %s expires when it says", k.ID)
}

// maxMaterials exceeds the number of materials that a key with imported material can have: the
// first one, one for each on-demand rotation, and a pending one.
const maxMaterials = 32
