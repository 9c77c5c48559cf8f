package adminapi

import (
	"cmp"
	"context"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func previewAccountPurgeOp() *service.Operation {
	return service.Op[wire.PurgeAccountRequest, wire.PreviewAccountPurgeResponse]{
		Operator: "kmsd:PreviewAccountPurge", Since: fsm.VersionQuotaRelief,
		Params: purgeParams,
		Read:   previewAccountPurge,
	}.Serve(wire.PreviewAccountPurge)
}

func purgeAccountOp() *service.Operation {
	return service.Op[wire.PurgeAccountRequest, wire.PurgeAccountResponse]{
		Operator: "kmsd:PurgeAccount", Since: fsm.VersionQuotaRelief,
		Params: purgeParams,
		Write:  purgeAccount,
	}.Serve(wire.PurgeAccount)
}

func deleteAccountKeysOp() *service.Operation {
	return service.Op[wire.DeleteAccountKeysRequest, wire.DeleteAccountKeysResponse]{
		Operator: "kmsd:DeleteAccountKeys", Since: fsm.VersionAccountKeyDeletion, Custody: "deletes a closed account's keys",
		Params: func(in *wire.DeleteAccountKeysRequest, p *audit.Params) { p.String("accountId", in.AccountID) },
		Write:  deleteAccountKeys,
		Repeat: repeatDeleteAccountKeys,
	}.Serve(wire.DeleteAccountKeys)
}

func purgeParams(in *wire.PurgeAccountRequest, p *audit.Params) { p.String("accountId", in.AccountID) }

func previewAccountPurge(_ context.Context, r *service.Request, in *wire.PurgeAccountRequest) (*wire.PreviewAccountPurgeResponse, error) {
	if r.View == nil {
		return nil, awstypes.ErrUnavailable
	}
	if err := checkClosed(r.View, in.AccountID); err != nil {
		return nil, err
	}
	v := r.View.AccountValues(in.AccountID)
	out := &wire.PreviewAccountPurgeResponse{Secrets: v.Secrets, Parameters: v.Parameters, KMIPObjects: v.KMIPObjects, Bytes: v.Bytes}
	out.Keys, out.PendingKeys = r.View.CountAccountKeys(in.AccountID)
	return out, nil
}

func purgeAccount(_ context.Context, r *service.Request, in *wire.PurgeAccountRequest) (fsm.Args, *wire.PurgeAccountResponse, error) {
	if err := checkClosed(r.View, in.AccountID); err != nil {
		return nil, nil, err
	}
	v := r.View.AccountValues(in.AccountID)
	r.Record.ResponseElements.Object("storedBefore", func(p *audit.Params) {
		p.Int("secrets", int64(v.Secrets))
		p.Int("parameters", int64(v.Parameters))
		p.Int("kmipObjects", int64(v.KMIPObjects))
	})
	left := v.Secrets + v.Parameters + v.KMIPObjects + v.Blocks + v.Retirements
	return fsm.PurgeAccount{ID: in.AccountID, Region: v.Region}, &wire.PurgeAccountResponse{Done: left == 0}, nil
}

func deleteAccountKeys(_ context.Context, r *service.Request, in *wire.DeleteAccountKeysRequest) (fsm.Args, *wire.DeleteAccountKeysResponse, error) {
	if err := checkClosed(r.View, in.AccountID); err != nil {
		return nil, nil, err
	}
	var after string
	if in.Marker != nil {
		after = *in.Marker
	}
	date := max(r.Now, r.View.Time()) + fsm.AccountKeysWindow
	keys, next := r.View.NextKeysToDelete(in.AccountID, after, date)
	arns := []string{}
	for _, key := range keys {
		arns = append(arns, awstypes.KeyARN(key.Region, in.AccountID, key.KeyID))
	}
	r.Record.ResponseElements.Strings("keyArns", arns)
	r.Record.ResponseElements.Time("deletionDate", date)
	out := &wire.DeleteAccountKeysResponse{DeletionDate: time.UnixMilli(date).UTC(), NextMarker: next}
	return fsm.DeleteAccountKeys{Account: in.AccountID, Keys: keys, DeletionDate: date}, out, nil
}

// repeatDeleteAccountKeys lets the caller continue from the request's own marker. The handler would return the
// end of the next page, whose keys nobody has scheduled.
func repeatDeleteAccountKeys(r *service.Request, once *fsm.IdempotencyRecord) (*wire.DeleteAccountKeysResponse, error) {
	var in wire.DeleteAccountKeysRequest
	if err := wire.Decode(r.Body, &in); err != nil {
		return nil, err
	}
	const beforeAllKeys = "/"
	date := time.UnixMilli(once.Time + fsm.AccountKeysWindow).UTC()
	return &wire.DeleteAccountKeysResponse{DeletionDate: date, NextMarker: *cmp.Or(in.Marker, new(beforeAllKeys))}, nil
}

func checkClosed(view *fsm.View, id string) error {
	switch account, ok := view.Account(id); {
	case !ok:
		return noSuchAccount(id)
	case account.Status != fsm.StatusClosed:
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "The account " + id + " is not closed."}
	}
	return nil
}
