package kmsapi

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

func rotationOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.EnableKeyRotationRequest, service.None]{
			Service: serviceName, Name: "EnableKeyRotation",
			Keys: []service.KeyRule[wire.EnableKeyRotationRequest]{{
				ID:     func(in *wire.EnableKeyRotationRequest) string { return in.KeyId },
				Action: "kms:EnableKeyRotation", States: service.Schedulable,
				Conditions: func(in *wire.EnableKeyRotationRequest, key string) []string {
					// AWS uses the default even if the call leaves the key with another period.
					return number(key, "kms:rotationperiodindays", in.RotationPeriodInDays, defaultPeriod)
				},
			}},
			Params: func(in *wire.EnableKeyRotationRequest, p *audit.Params) {
				p.String("keyId", in.KeyId)
				audit.OptInt(p, "rotationPeriodInDays", in.RotationPeriodInDays)
			},
			Write: enableKeyRotation,
		}.Operation(),
		service.Op[wire.DisableKeyRotationRequest, service.None]{
			Service: serviceName, Name: "DisableKeyRotation",
			Keys:   manage(func(in *wire.DisableKeyRotationRequest) string { return in.KeyId }, "kms:DisableKeyRotation", service.Schedulable),
			Params: func(in *wire.DisableKeyRotationRequest, p *audit.Params) { p.String("keyId", in.KeyId) },
			Write:  disableKeyRotation,
		}.Operation(),
		service.Op[wire.GetKeyRotationStatusRequest, wire.GetKeyRotationStatusResponse]{
			Service: serviceName, Name: "GetKeyRotationStatus",
			Keys: []service.KeyRule[wire.GetKeyRotationStatusRequest]{{
				ID:     func(in *wire.GetKeyRotationStatusRequest) string { return in.KeyId },
				Action: "kms:GetKeyRotationStatus", CrossAccount: true, States: service.AnyState,
			}},
			Params: func(in *wire.GetKeyRotationStatusRequest, p *audit.Params) { p.String("keyId", in.KeyId) },
			Read:   getKeyRotationStatus,
		}.Operation(),
		service.Op[wire.RotateKeyOnDemandRequest, wire.RotateKeyOnDemandResponse]{
			Service: serviceName, Name: "RotateKeyOnDemand", Once: true, Finishes: "RotateKey",
			Keys:   manage(func(in *wire.RotateKeyOnDemandRequest) string { return in.KeyId }, "kms:RotateKeyOnDemand", service.Rotatable),
			Params: func(in *wire.RotateKeyOnDemandRequest, p *audit.Params) { p.String("keyId", in.KeyId) },
			Write:  rotateKeyOnDemand, Repeat: rotatedOnDemand,
		}.Operation(),
		service.Op[wire.ListKeyRotationsRequest, wire.ListKeyRotationsResponse]{
			Service: serviceName, Name: "ListKeyRotations",
			Keys: manage(func(in *wire.ListKeyRotationsRequest) string { return in.KeyId }, "kms:ListKeyRotations", service.AnyState),
			Params: func(in *wire.ListKeyRotationsRequest, p *audit.Params) {
				p.String("keyId", in.KeyId)
				if in.IncludeKeyMaterial != "" {
					p.String("includeKeyMaterial", in.IncludeKeyMaterial)
				}
				audit.OptInt(p, "limit", in.Limit)
				p.OptString("marker", in.Marker)
			},
			Read: listKeyRotations,
		}.Operation(),
	}
}

// defaultPeriod is the default rotation period, in days (AWS: EnableKeyRotation).
const defaultPeriod = 365

// checkRotates refuses a key whose kind never rotates (AWS: "Rotating AWS KMS keys"). Keys
// with imported material rotate only on demand, and those of custom key stores never.
func checkRotates(key *service.Key, origins ...awstypes.Origin) error {
	switch {
	case key.Spec != awstypes.SymmetricDefault:
		return &awstypes.Error{Code: awstypes.CodeUnsupportedOperation}
	case key.Origin.InCustomStore():
		return unsupported(key.ARN + " is in a custom key store, which is not valid for this operation.")
	}
	if slices.Contains(origins, key.Origin) {
		return nil
	}
	return unsupported(key.ARN + " origin is " + string(key.Origin) + " which is not valid for this operation.")
}

// enableKeyRotation starts a new period, unless the key rotates already and the call gives the same
// period or none. Otherwise a job that enables rotation every day would postpone it forever.
func enableKeyRotation(_ context.Context, r *service.Request, in *wire.EnableKeyRotationRequest) (fsm.Args, *service.None, error) {
	days := cmp.Or(r.Keys[0].RotationPeriod, defaultPeriod)
	if in.RotationPeriodInDays != nil {
		days = uint16(*in.RotationPeriodInDays)
	}
	return setRotation(r, days)
}

// disableKeyRotation has nothing to do for keys whose spec never rotates.
func disableKeyRotation(_ context.Context, r *service.Request, _ *wire.DisableKeyRotationRequest) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	if key.Spec == awstypes.SymmetricDefault {
		return setRotation(r, 0)
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	return unchanged(key), nil, nil
}

// setRotation sets the period of automatic rotation; 0 disables it.
func setRotation(r *service.Request, days uint16) (fsm.Args, *service.None, error) {
	key := &r.Keys[0]
	if err := cmp.Or(checkRotates(key, awstypes.OriginKMS), refuseReplica(key.Key)); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	if days == key.RotationPeriod {
		return unchanged(key), nil, nil
	}
	return fsm.SetKeyRotation{Account: key.Account, Region: key.Region, KeyID: key.ID, Period: days}, nil, nil
}

// getKeyRotationStatus works for every kind of key, also for those that never rotate.
func getKeyRotationStatus(_ context.Context, r *service.Request, _ *wire.GetKeyRotationStatusRequest) (*wire.GetKeyRotationStatusResponse, error) {
	key := &r.Keys[0]
	if key.Origin.InCustomStore() {
		return nil, checkRotates(key, key.Origin)
	}
	out := &wire.GetKeyRotationStatusResponse{KeyId: &key.ARN, KeyRotationEnabled: new(false)}
	if key.State == awstypes.PendingDeletion {
		return out, nil
	}
	primary := r.View.Primary(key.Key)
	if primary.RotationPeriod != 0 {
		out.KeyRotationEnabled = new(true)
		out.RotationPeriodInDays = new(int(primary.RotationPeriod))
		out.NextRotationDate = new(time.UnixMilli(primary.NextRotation).UTC())
	}
	if primary.OnDemandStart != 0 {
		out.OnDemandRotationStartDate = new(time.UnixMilli(primary.OnDemandStart).UTC())
	}
	return out, nil
}

// rotateKeyOnDemand requests the rotation. The leader then generates the material.
func rotateKeyOnDemand(_ context.Context, r *service.Request, _ *wire.RotateKeyOnDemandRequest) (fsm.Args, *wire.RotateKeyOnDemandResponse, error) {
	key := &r.Keys[0]
	if err := cmp.Or(checkRotates(key, awstypes.OriginKMS, awstypes.OriginExternal), refuseReplica(key.Key)); err != nil {
		return nil, nil, err
	}
	if key.OnDemandCount >= fsm.MaxOnDemandRotations {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: "The on-demand rotations limit has been reached for the given keyId. " +
			"No more on-demand rotations can be performed for this key: " + key.ARN}
	}
	if key.Origin == awstypes.OriginExternal && !r.View.PendingEverywhere(key.Key) {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeInvalidState, Message: "No available key material pending rotation for the key: " + key.ARN + "."}
	}
	if err := checkMaterialToUse(r, key, key.PendingMaterial); err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	return fsm.RotateKeyOnDemand{Account: key.Account, Region: key.Region, KeyID: key.ID}, &wire.RotateKeyOnDemandResponse{KeyId: &key.ARN}, nil
}

// rotatedOnDemand rebuilds the response for a retry of a RotateKeyOnDemand that was already
// applied.
func rotatedOnDemand(r *service.Request, once *fsm.IdempotencyRecord) (*wire.RotateKeyOnDemandResponse, error) {
	k, err := repeatedKey(r, once)
	if err != nil {
		return nil, err
	}
	r.Record.ResponseElements.String("keyId", k.ARN())
	return &wire.RotateKeyOnDemandResponse{KeyId: new(k.ARN())}, nil
}

const (
	allKeyMaterial = "ALL_KEY_MATERIAL"

	currentMaterial = "CURRENT"
	earlierMaterial = "NON_CURRENT"
	pendingMaterial = "PENDING_ROTATION"
	// awaitedMaterial is the state of pending material that has not been imported into all related
	// keys.
	awaitedMaterial = "PENDING_MULTI_REGION_IMPORT_AND_ROTATION"
)

// listKeyRotations lists the materials that a key rotated to, the oldest first,
// and its first one where the call asks for it. The list is empty for keys whose spec never rotates.
func listKeyRotations(_ context.Context, r *service.Request, in *wire.ListKeyRotationsRequest) (*wire.ListKeyRotationsResponse, error) {
	key := &r.Keys[0]
	switch {
	case key.Origin.InCustomStore():
		return nil, checkRotates(key)
	case key.Spec != awstypes.SymmetricDefault && in.IncludeKeyMaterial != "":
		return nil, onlySymmetric("IncludeKeyMaterial")
	}
	page := page{operation: "ListKeyRotations", owner: key.Account + "/" + r.Region + "/" + key.ID + "/" + in.IncludeKeyMaterial}
	from, err := firstMaterial(page, in)
	if err != nil {
		return nil, err
	}
	list, more := r.View.Materials(key.MaterialOwner(), from, limit(in.Limit, 100, 1000))
	if n := len(list); n > 0 && list[n-1].Pending && in.IncludeKeyMaterial != allKeyMaterial {
		list = list[:n-1] // always the last
	}
	out := &wire.ListKeyRotationsResponse{Rotations: make([]wire.RotationsListEntry, len(list)), Truncated: &more}
	for i, m := range list {
		out.Rotations[i] = rotationEntry(key, m)
		if m.Pending && !r.View.PendingEverywhere(key.Key) {
			out.Rotations[i].KeyMaterialState = awaitedMaterial
		}
		if retired, ok := r.View.Retirement(key.ID, m.ID); ok {
			out.Rotations[i].KmsdRetirementDate = new(time.UnixMilli(retired.Created).UTC())
		}
	}
	if more {
		out.NextMarker = page.marker(strconv.FormatUint(uint64(list[len(list)-1].Seq), 10))
	}
	return out, nil
}

// firstMaterial returns the sequence number of the material that the page starts with.
func firstMaterial(p page, in *wire.ListKeyRotationsRequest) (uint32, error) {
	after, err := p.after(in.Marker)
	switch {
	case err != nil:
		return 0, err
	case after == "" && in.IncludeKeyMaterial == allKeyMaterial:
		return 0, nil
	case after == "":
		return 1, nil
	}
	seq, err := strconv.ParseUint(after, 10, 32)
	if err != nil || seq == math.MaxUint32 {
		return 0, badMarker(*in.Marker)
	}
	return uint32(seq) + 1, nil
}

func rotationEntry(key *service.Key, m *fsm.Material) wire.RotationsListEntry {
	e := wire.RotationsListEntry{KeyId: &key.ARN, KeyMaterialId: &m.ID, KeyMaterialState: earlierMaterial, RotationType: string(m.RotationType)}
	switch {
	case m.ID == key.CurrentMaterial:
		e.KeyMaterialState = currentMaterial
	case m.Pending:
		e.KeyMaterialState = pendingMaterial
	}
	if key.Origin == awstypes.OriginExternal {
		e.ImportState = "PENDING_IMPORT"
		if m.Present() {
			e.ImportState = "IMPORTED"
			e.ExpirationModel, e.ValidTo = expiration(m.ValidTo)
		}
		if m.Description != "" {
			e.KeyMaterialDescription = &m.Description
		}
	}
	if m.Rotated != 0 {
		e.RotationDate = new(time.UnixMilli(m.Rotated).UTC())
	}
	return e
}
