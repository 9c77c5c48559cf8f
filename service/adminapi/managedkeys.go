package adminapi

import (
	"context"
	"strconv"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// managedKeysPerPage lets the account's notice name every key of a page.
const managedKeysPerPage = 50

// managedRotator creates the material for RotateManagedKeys.
type managedRotator func(keyID string, now int64) (*fsm.Material, error)

func rotateManagedOp(cfg Config) *service.Operation {
	return service.Op[wire.RotateManagedKeysRequest, wire.RotateManagedKeysResponse]{
		Operator: "kmsd:RotateManagedKeys", Since: fsm.VersionKeyRecovery,
		Params: func(in *wire.RotateManagedKeysRequest, p *audit.Params) { p.String("accountId", in.AccountID) },
		Write:  managedRotator(cfg.NewMaterial).rotate,
		Repeat: func(_ *service.Request, once *fsm.IdempotencyRecord) (*wire.RotateManagedKeysResponse, error) {
			rotated, err := strconv.Atoi(once.IDs[0])
			return &wire.RotateManagedKeysResponse{Rotated: rotated, NextMarker: once.IDs[1]}, err
		},
	}.Serve(wire.RotateManagedKeys)
}

func (newMaterial managedRotator) rotate(
	_ context.Context, r *service.Request, in *wire.RotateManagedKeysRequest,
) (fsm.Args, *wire.RotateManagedKeysResponse, error) {
	if _, ok := r.View.Account(in.AccountID); !ok {
		return nil, nil, noSuchAccount(in.AccountID)
	}
	var after string
	if in.Marker != nil {
		after = *in.Marker
	}
	keys, next := r.View.ListManagedKeys(in.AccountID, after, managedKeysPerPage)
	command, arns := fsm.RotateManagedKeys{Account: in.AccountID, Next: next}, []string{}
	for _, key := range keys {
		material, err := newMaterial(key.ID, r.Now)
		if err != nil {
			return nil, nil, err
		}
		command.Keys = append(command.Keys, fsm.RotatedKey{Region: key.Region, Material: *material})
		arns = append(arns, key.ARN())
	}
	r.Record.ResponseElements.Strings("keyArns", arns)
	return command, &wire.RotateManagedKeysResponse{Rotated: len(keys), NextMarker: next}, nil
}
