package inventory

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// protectionOperation needs the action that has shown each version's type and key while that was the latest.
func protectionOperation() *service.Operation {
	const action = "ssm:DescribeParameters"
	return service.Op[admin.GetParameterProtectionRequest, admin.GetParameterProtectionResponse]{
		Identity: action, Rate: nameCallsPerSecond,
		Params: func(in *admin.GetParameterProtectionRequest, p *audit.Params) { p.String("name", in.Name) },
		Read: func(_ context.Context, r *service.Request, in *admin.GetParameterProtectionRequest) (*admin.GetParameterProtectionResponse, error) {
			if err := checkList(r, action); err != nil {
				return nil, err
			}
			out := new(admin.GetParameterProtectionResponse)
			id := fsm.ParameterID{Account: r.Principal.Account, Region: r.Region, Path: strings.TrimPrefix(in.Name, "/")}
			if p, ok := r.View.Parameter(id); ok {
				out.Stronger = strongerVersion(r, p)
			}
			return out, nil
		},
	}.Serve(admin.GetParameterProtection)
}

// The protections of a parameter's version, in the order of their strength.
const (
	withoutKey = iota
	underDefaultKey
	underOwnKey
)

// strength counts a key that has been deleted as a customer managed one, because no other can be.
func strength(view *fsm.View, v *fsm.ParameterVersion) int {
	if v.KeyARN == "" {
		return withoutKey
	}
	arn, _ := awstypes.ParseARN(v.KeyARN)
	key, ok := view.Key(arn.Region, strings.TrimPrefix(arn.Resource, "key/"))
	if ok && key.Manager != awstypes.ManagerCustomer {
		return underDefaultKey
	}
	return underOwnKey
}

// strongerVersion has the rule of kmsd parameter put, which reads the history because it also works with AWS.
func strongerVersion(r *service.Request, p *fsm.Parameter) *admin.SecureVersion {
	var stronger *admin.SecureVersion
	var best, current int
	var changedBy string
	for _, number := range p.Versions() {
		v, _ := r.View.ParameterVersion(p, number)
		previous := current
		current = strength(r.View, v)
		if current != previous {
			changedBy = v.CreatedBy
		}
		if current >= best {
			best = current
			stronger = &admin.SecureVersion{Version: number, KeyID: v.KeyID}
		}
	}
	// Every reader could decrypt a value under the default key anyway.
	gaveUpDefaultKey := best == underDefaultKey && changedBy == r.Principal.ARN
	if current == best || gaveUpDefaultKey {
		return nil
	}
	return stronger
}
