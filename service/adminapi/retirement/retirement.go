// Package retirement implements the admin API's operations that retire a key's earlier material, and undo that.
// Package kmsapi refuses the ciphertexts.
//
// Trust: the operations need the actions that stop and resume the whole key, in each of its Regions. They have no
// actions of their own, because none can be added to an administrator's share.
package retirement

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// Operations returns the descriptors of the operations.
func Operations() []*service.Operation {
	return []*service.Operation{
		service.Op[admin.KeyMaterialsRequest, admin.KeyMaterialsResponse]{
			Quota: "DisableKey", Since: fsm.VersionRetirements,
			Keys:   onEveryReplica(service.KeyTraits{Action: "kms:DisableKey", DaysUnused: true}),
			Params: params, Write: retire, Repeat: repeat,
		}.Serve(admin.RetireKeyMaterial),
		service.Op[admin.KeyMaterialsRequest, admin.KeyMaterialsResponse]{
			Quota: "EnableKey", Since: fsm.VersionRetirements,
			Keys:   onEveryReplica(service.KeyTraits{Action: "kms:EnableKey"}),
			Params: params, Write: reinstate, Repeat: repeat,
		}.Serve(admin.ReinstateKeyMaterial),
	}
}

func onEveryReplica(traits service.KeyTraits) []service.KeyRule[admin.KeyMaterialsRequest] {
	traits.States = service.NotPendingDeletion
	traits.AllRelated = true
	return []service.KeyRule[admin.KeyMaterialsRequest]{{KeyTraits: traits, ID: func(in *admin.KeyMaterialsRequest) string { return in.KeyID }}}
}

func params(in *admin.KeyMaterialsRequest, p *audit.Params) {
	p.String("keyId", in.KeyID)
	p.Strings("keyMaterialIds", in.MaterialIDs)
}

func retire(_ context.Context, r *service.Request, in *admin.KeyMaterialsRequest) (fsm.Args, *admin.KeyMaterialsResponse, error) {
	return setRetirement(r, in.MaterialIDs, true)
}

func reinstate(_ context.Context, r *service.Request, in *admin.KeyMaterialsRequest) (fsm.Args, *admin.KeyMaterialsResponse, error) {
	return setRetirement(r, in.MaterialIDs, false)
}

func repeat(*service.Request, *fsm.IdempotencyRecord) (*admin.KeyMaterialsResponse, error) {
	return new(admin.KeyMaterialsResponse), nil
}

func setRetirement(r *service.Request, materialIDs []string, retired bool) (fsm.Args, *admin.KeyMaterialsResponse, error) {
	key := &r.Keys[0]
	switch {
	case r.Principal.Service != nil: // in KMS, the session does not have its role's permissions
		return nil, nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Services cannot retire or reinstate key material."}
	case key.Spec != awstypes.SymmetricDefault || key.Origin.InCustomStore():
		return nil, nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: key.ARN + " cannot rotate, so it has no earlier key material."}
	case key.Replica:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: key.ARN + " is a multi-region replica key."}
	}
	for _, related := range r.View.Related(key.Key) {
		if related.Replica {
			r.Record.Resources = append(r.Record.Resources, audit.Resource{Account: related.Account, ARN: related.ARN()})
		}
	}
	r.Record.ResponseElements.String("keyId", key.ARN)
	ids := slices.Compact(slices.Sorted(slices.Values(materialIDs)))
	command := fsm.SetRetirement{Account: key.Account, Region: key.Region, KeyID: key.ID, MaterialIDs: ids, Retired: retired}
	return command, new(admin.KeyMaterialsResponse), nil
}
