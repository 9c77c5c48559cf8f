// Package inventory implements the admin API's overviews of an account's keys: the list with
// search, filters and sorting (ListKeyInventory), a key's use over time (GetKeyActivity), and what is
// stored under it (ListKeyDependents). It also shows the names and deadlines of keys, secrets and parameters,
// and how a parameter's earlier versions are protected.
// Principals of any account can call them for their own account. They have no actions of their own:
// each fact requires the action of the AWS operation that returns it.
//
// Trust: a caller chooses how much is examined, up to a fixed amount of work for each call. A fact
// is not read unless the caller may read it, so it cannot affect matches, order, counts or markers.
// A marker holds only a position and counts that the caller has seen, and forging one gains nothing.
package inventory

import (
	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// activityCallsPerSecond limits GetKeyActivity for an account, on each node.
const activityCallsPerSecond = 5

// Operations returns the descriptors of the operations.
func Operations(records Records) []*service.Operation {
	return []*service.Operation{
		namesOperation(admin.ListKeyNames, "kms:ListAliases", nextAlias),
		namesOperation(admin.ListSecretNames, "secretsmanager:ListSecrets", nextSecret),
		namesOperation(admin.ListParameterNames, "ssm:DescribeParameters", nextParameter),
		protectionOperation(),
		service.Op[admin.ListKeyInventoryRequest, admin.ListKeyInventoryResponse]{
			Identity: "kms:ListKeys", Quota: "ListKeys", Searches: true,
			Params: listParams, Read: listKeys,
		}.Serve(admin.ListKeyInventory),
		service.Op[admin.GetKeyActivityRequest, admin.GetKeyActivityResponse]{
			Identity: "cloudtrail:LookupEvents", Rate: activityCallsPerSecond, Searches: true,
			CheckAt: checkActivity, Params: activityParams, Read: records.keyActivity,
		}.Serve(admin.GetKeyActivity),
		service.Op[admin.ListKeyDependentsRequest, admin.ListKeyDependentsResponse]{
			Identity: "kms:ListKeys", Quota: "ListKeys", Searches: true,
			Params: func(in *admin.ListKeyDependentsRequest, p *audit.Params) {
				p.String("keyId", in.KeyID)
				p.String("kind", in.Kind)
			},
			Read: listDependents,
		}.Serve(admin.ListKeyDependents),
	}
}

func listParams(in *admin.ListKeyInventoryRequest, p *audit.Params) {
	p.OptString("search", in.Search)
	if len(in.Keys) > 0 {
		audit.OptInt(p, "keyCount", new(len(in.Keys)))
	}
	p.Strings("states", in.States)
	p.Strings("keySpecs", in.KeySpecs)
	p.Strings("keyUsages", in.KeyUsages)
	p.Strings("origins", in.Origins)
	p.OptString("keyManager", in.KeyManager)
	p.OptBool("multiRegion", in.MultiRegion)
	p.OptBool("rotationEnabled", in.RotationEnabled)
	audit.OptInt(p, "unusedSince", in.UnusedSince)
	p.Strings("tags", in.Tags)
	p.OptString("aliasPrefix", in.AliasPrefix)
	p.OptString("unfinishedFor", in.UnfinishedFor)
	p.OptString("ownedBy", in.OwnedBy)
	p.Strings("notOwnedBy", in.NotOwnedBy)
	p.OptString("sort", in.Sort)
	p.OptBool("descending", in.Descending)
	audit.OptInt(p, "limit", in.Limit)
}

func activityParams(in *admin.GetKeyActivityRequest, p *audit.Params) {
	p.String("keyId", in.KeyID)
	audit.OptInt(p, "since", in.Since)
	audit.OptInt(p, "until", in.Until)
	p.OptString("interval", in.Interval)
}

// valueOr returns an optional member of a request, or its default.
func valueOr[T any](member *T, standard T) T {
	if member == nil {
		return standard
	}
	return *member
}
