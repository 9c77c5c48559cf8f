// Package valuerestore implements the admin API's RestoreValue, which brings back one secret, parameter
// or KMIP object from a backup.
//
// Trust: a request must be sealed by the cluster's keyring, so the permission alone lets an operator
// invent nothing. One who can also decrypt a backup can seal any content. That content takes only a free
// name unless the account has agreed, gets no statement that allows access, and is recorded in the account's
// audit log.
package valuerestore

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// purpose is the keyring purpose under which a value is sealed for its upload.
const purpose = "kmsd/restore-value/v1"

// Seal returns the request for one step of a restore. The keyring is the backup's.
func Seal(keyring *crypto.Keyring, kept *fsm.KeptValue) (*admin.RestoreValueRequest, error) {
	sealed, err := chunkseal.Seal(keyring, purpose, kept.ARN(), kept.Encode())
	return &admin.RestoreValueRequest{ARN: kept.ARN(), Value: sealed}, err
}

type api struct{ keyring *crypto.Keyring }

// Operations returns the operation's descriptor.
func Operations(keyring *crypto.Keyring) []*service.Operation {
	return []*service.Operation{service.Op[admin.RestoreValueRequest, admin.RestoreValueResponse]{
		Operator: "kmsd:RestoreValue", Since: fsm.VersionValueRestores,
		Params: func(in *admin.RestoreValueRequest, p *audit.Params) {
			p.String("arn", in.ARN)
			p.OptBool("withoutOwner", in.WithoutOwner)
			p.OptBool("compromised", in.Compromised)
		},
		Write: api{keyring}.restore,
		Repeat: func(*service.Request, *fsm.IdempotencyRecord) (*admin.RestoreValueResponse, error) {
			return &admin.RestoreValueResponse{}, nil
		},
	}.Serve(admin.RestoreValue)}
}

var errNotOfBackup = &awstypes.Error{Code: awstypes.CodeValidation, Message: "The value is not from a backup of this cluster."}

func (a api) open(in *admin.RestoreValueRequest) (*fsm.KeptValue, error) {
	text, err := chunkseal.Open(a.keyring, purpose, in.ARN, in.Value)
	if err != nil {
		return nil, errNotOfBackup
	}
	kept, err := fsm.DecodeKeptValue(text)
	if err != nil || kept.ARN() != in.ARN {
		return nil, errNotOfBackup
	}
	return kept, nil
}

func (a api) restore(_ context.Context, r *service.Request, in *admin.RestoreValueRequest) (fsm.Args, *admin.RestoreValueResponse, error) {
	kept, err := a.open(in)
	if err != nil {
		return nil, nil, err
	}
	describe(r, kept)
	agreed, err := checkConsent(r, in, kept)
	if err != nil {
		return nil, nil, err
	}
	if err := a.checkReadable(r.View, kept); err != nil {
		return nil, nil, err
	}
	if err := preparePolicy(r.View, kept); err != nil {
		return nil, nil, err
	}
	kept.FitAuthor(r.View.ClusterVersion())
	out := new(admin.RestoreValueResponse)
	if kept.KMIPObject != nil {
		compromised := in.Compromised
		if !agreed && !isSet(compromised) {
			compromised = nil // the operators alone cannot declare an object safe
		}
		if out, err = kmipapi.PrepareRestore(r, kept.KMIPObject, compromised); err != nil {
			return nil, nil, err
		}
		r.Record.Additional.String("state", out.State)
	}
	return fsm.RestoreValue{Kept: *kept}, out, nil
}

// describe gives the owner a copy of the audit record, in the Region of the resource.
func describe(r *service.Request, kept *fsm.KeptValue) {
	arn, _ := awstypes.ParseARN(kept.ARN())
	r.Record.Resources = []audit.Resource{{Account: arn.Account, ARN: kept.ARN()}}
	if r.View.Serves(arn.Region) {
		r.Record.Region = arn.Region
	}
	if v := kept.SecretVersion; v != nil {
		r.Record.Additional.String("versionId", v.ID)
	}
	if v := kept.ParameterVersion; v != nil {
		r.Record.Additional.Int("version", v.Number)
	}
}

// checkConsent applies the rules of RestoreKey: withoutOwner replaces the account's agreement only if the
// resource is gone. It also refuses a value that does not fit the live resource.
func checkConsent(r *service.Request, in *admin.RestoreValueRequest, kept *fsm.KeptValue) (agreed bool, err error) {
	arn, _ := awstypes.ParseARN(in.ARN)
	account, ok := r.View.Account(arn.Account)
	if !ok || account.Status == fsm.StatusClosed {
		return false, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + arn.Account + " does not exist."}
	}
	agreed = account.ID == r.View.Meta().OperatorAccount || account.Agreed(in.ARN, max(r.Now, r.View.Time())) != 0
	missing := "The account " + account.ID + " has not agreed: its administrator must run " + safetext.NewCommand("kmsd restore-agreement", in.ARN).String()
	switch existing, refusal := r.View.CheckKeptValue(kept); {
	case refusal != nil && refusal.Code == awstypes.CodeAlreadyExists: // a finished restore has ended the agreement
		return false, refusal
	case !agreed && !isSet(in.WithoutOwner):
		return false, &awstypes.Error{Code: awstypes.CodeConflict, Message: missing}
	case refusal != nil:
		return false, refusal
	case !agreed && existing:
		return false, &awstypes.Error{Code: awstypes.CodeConflict, Message: "Adding versions always requires the owner's agreement. " + missing}
	}
	return agreed, nil
}

func isSet(flag *bool) bool { return flag != nil && *flag }
