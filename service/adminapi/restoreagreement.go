package adminapi

import (
	"context"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// agreementTime is how long operators may restore a resource after its account has agreed.
const agreementTime = 3 * 24 * time.Hour

// agreementOp describes AgreeToRestoreKey, which callers of any account can use, subject to their
// own account's policies. Because of it, the operators need not be trusted with the account's
// deleted keys and values.
func agreementOp() *service.Operation {
	return service.Op[wire.AgreeToRestoreKeyRequest, wire.AgreeToRestoreKeyResponse]{
		Identity: "kmsd:AgreeToRestoreKey",
		On: func(r *service.Request, in *wire.AgreeToRestoreKeyRequest) service.Resource {
			arn, _ := awstypes.ParseARN(in.KeyARN)
			return r.LocatedIn(arn.Region, service.Resource{ARN: in.KeyARN})
		},
		Params: func(in *wire.AgreeToRestoreKeyRequest, p *audit.Params) { p.String("keyArn", in.KeyARN) },
		Write:  agreeToRestoreKey,
	}.Serve(wire.AgreeToRestoreKey)
}

func agreeToRestoreKey(_ context.Context, r *service.Request, in *wire.AgreeToRestoreKeyRequest) (fsm.Args, *wire.AgreeToRestoreKeyResponse, error) {
	account := r.Principal.Account
	key, _ := awstypes.ParseARN(in.KeyARN)
	id, isKey := strings.CutPrefix(key.Resource, "key/")
	switch {
	case key.Service != "kms" && (key.Account != account || !fsm.IsValueARN(in.KeyARN)):
		return nil, nil, invalid("The value at 'keyArn' is not the full ARN of a secret, parameter or KMIP object of the account " + account + ".")
	case key.Service == "kms" && (key.Account != account || !awstypes.ValidRegion(key.Region) || !isKey || !awstypes.ValidKeyID(id)):
		return nil, nil, invalid("The value at 'keyArn' is not the ARN of a key of the account " + account + ".")
	}
	r.Record.Resources = []audit.Resource{{Account: account, ARN: in.KeyARN}}
	until := time.UnixMilli(r.Now).Add(agreementTime).Truncate(time.Second).UTC()
	return fsm.AgreeToRestoreKey{Account: account, Agreement: fsm.Agreement{Key: in.KeyARN, Until: until.UnixMilli()}},
		&wire.AgreeToRestoreKeyResponse{Until: until}, nil
}
