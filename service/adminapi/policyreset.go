package adminapi

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// policyResetOps returns the two operations that together unlock a key. Neither is enough alone,
// because a key policy may exclude the account's root user on purpose.
func policyResetOps() []*service.Operation {
	params := func(in *wire.ResetKeyPolicyRequest, p *audit.Params) { p.String("keyArn", in.KeyARN) }
	return []*service.Operation{
		service.Op[wire.ResetKeyPolicyRequest, wire.AgreeToResetKeyPolicyResponse]{
			Identity: "kmsd:AgreeToResetKeyPolicy", Since: fsm.VersionKeyRecovery,
			On: func(_ *service.Request, in *wire.ResetKeyPolicyRequest) service.Resource {
				return service.Resource{ARN: in.KeyARN}
			},
			Params: params, Write: agreeToResetKeyPolicy, Repeat: repeatResetAgreement,
		}.Serve(wire.AgreeToResetKeyPolicy),
		service.Op[wire.ResetKeyPolicyRequest, wire.ResetKeyPolicyResponse]{
			Operator: "kmsd:ResetKeyPolicy", Since: fsm.VersionKeyRecovery,
			Params: params, Write: resetKeyPolicy, Repeat: emptyResponse[wire.ResetKeyPolicyResponse],
		}.Serve(wire.ResetKeyPolicy),
	}
}

// keyToReset finds a key and adds it to the audit record, so that its owner finds the call in the
// key's Region.
func keyToReset(r *service.Request, account, keyARN string) (*fsm.Key, error) {
	arn, _ := awstypes.ParseARN(keyARN)
	key, ok := r.View.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/"))
	if !ok || key.Account != account || key.ARN() != keyARN {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + account + " has no key '" + keyARN + "'."}
	}
	r.Record.Region, r.Record.Resources = key.Region, []audit.Resource{{Account: account, ARN: keyARN}}
	return key, nil
}

func agreeToResetKeyPolicy(_ context.Context, r *service.Request, in *wire.ResetKeyPolicyRequest) (fsm.Args, *wire.AgreeToResetKeyPolicyResponse, error) {
	if r.Principal.Type != awstypes.PrincipalRoot {
		return nil, nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Only the account's root user can agree to a key policy reset."}
	}
	key, err := keyToReset(r, r.Principal.Account, in.KeyARN)
	if err != nil {
		return nil, nil, err
	}
	until := time.UnixMilli(r.Now).Add(agreementTime).Truncate(time.Second).UTC()
	return fsm.AgreeToResetKeyPolicy{Account: key.Account, Region: key.Region, KeyID: key.ID, Until: until.UnixMilli()},
		&wire.AgreeToResetKeyPolicyResponse{Until: until}, nil
}

func repeatResetAgreement(_ *service.Request, once *fsm.IdempotencyRecord) (*wire.AgreeToResetKeyPolicyResponse, error) {
	until, err := strconv.ParseInt(once.IDs[0], 10, 64)
	return &wire.AgreeToResetKeyPolicyResponse{Until: time.UnixMilli(until).UTC()}, err
}

func resetKeyPolicy(_ context.Context, r *service.Request, in *wire.ResetKeyPolicyRequest) (fsm.Args, *wire.ResetKeyPolicyResponse, error) {
	arn, _ := awstypes.ParseARN(in.KeyARN)
	if account, ok := r.View.Account(arn.Account); !ok || account.Status == fsm.StatusClosed {
		return nil, nil, noSuchAccount(arn.Account)
	}
	key, err := keyToReset(r, arn.Account, in.KeyARN)
	if err != nil {
		return nil, nil, err
	}
	return fsm.ResetKeyPolicy{Account: key.Account, Region: key.Region, KeyID: key.ID, Policy: iam.DefaultKeyPolicy(key.Account)},
		&wire.ResetKeyPolicyResponse{}, nil
}
