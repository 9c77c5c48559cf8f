package adminapi

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func previewAccountPurgeOp() *service.Operation {
	return service.Op[wire.PurgeAccountRequest, wire.PreviewAccountPurgeResponse]{
		Traits: service.Traits{
			Service: wire.ServiceName, Name: "PreviewAccountPurge", Operator: "kmsd:PreviewAccountPurge", Since: fsm.VersionQuotaRelief,
			Route: "GET /v1/accounts/{accountId}/values",
		},
		Params: purgeParams,
		Read: func(_ context.Context, r *service.Request, in *wire.PurgeAccountRequest) (*wire.PreviewAccountPurgeResponse, error) {
			v, err := closedAccountValues(r.View, in.AccountID)
			return &wire.PreviewAccountPurgeResponse{Secrets: v.Secrets, Parameters: v.Parameters, KMIPObjects: v.KMIPObjects, Bytes: v.Bytes}, err
		},
	}.Operation()
}

func purgeAccountOp() *service.Operation {
	return service.Op[wire.PurgeAccountRequest, wire.PurgeAccountResponse]{
		Traits: service.Traits{
			Service: wire.ServiceName, Name: "PurgeAccount", Operator: "kmsd:PurgeAccount", Since: fsm.VersionQuotaRelief,
			Route: "DELETE /v1/accounts/{accountId}/values",
		},
		Params: purgeParams,
		Write:  purgeAccount,
	}.Operation()
}

func purgeParams(in *wire.PurgeAccountRequest, p *audit.Params) { p.String("accountId", in.AccountID) }

func purgeAccount(_ context.Context, r *service.Request, in *wire.PurgeAccountRequest) (fsm.Args, *wire.PurgeAccountResponse, error) {
	v, err := closedAccountValues(r.View, in.AccountID)
	if err != nil {
		return nil, nil, err
	}
	r.Record.ResponseElements.Object("storedBefore", func(p *audit.Params) {
		p.Int("secrets", int64(v.Secrets))
		p.Int("parameters", int64(v.Parameters))
		p.Int("kmipObjects", int64(v.KMIPObjects))
	})
	left := v.Secrets + v.Parameters + v.KMIPObjects + v.Blocks + v.Retirements
	return fsm.PurgeAccount{ID: in.AccountID, Region: v.Region}, &wire.PurgeAccountResponse{Done: left == 0}, nil
}

func closedAccountValues(view *fsm.View, id string) (fsm.AccountValues, error) {
	switch account, ok := view.Account(id); {
	case !ok:
		return fsm.AccountValues{}, noSuchAccount(id)
	case account.Status != fsm.StatusClosed:
		return fsm.AccountValues{}, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The account " + id + " is not closed."}
	}
	return view.AccountValues(id), nil
}
