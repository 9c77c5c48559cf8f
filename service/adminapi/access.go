package adminapi

import (
	"context"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// explainAccessAction lets a principal examine the decisions on its own account's resources.
const explainAccessAction = "kmsd:ExplainAccess"

// accessOps returns the operations with which every account examines access to its own resources.
func accessOps(cfg Config) []*service.Operation {
	return []*service.Operation{
		checkAccessOp(), explainAccessOp(), explainAccessAllowedOp(), explainDenialOp(cfg), checkKeyPolicyOp(), replayKeyPolicyOp(cfg),
	}
}

// explainAccessOp describes ExplainAccess, which is Explain within the caller's account.
func explainAccessOp() *service.Operation {
	return service.Op[wire.ExplainRequest, wire.ExplainResponse]{
		Identity: explainAccessAction,
		On: func(r *service.Request, in *wire.ExplainRequest) service.Resource {
			return r.Confine(question(in.Action, in.Resource, in.Account, in.Region, nil))
		},
		Params: explainParams,
		Read: func(ctx context.Context, r *service.Request, in *wire.ExplainRequest) (*wire.ExplainResponse, error) {
			if err := r.UseSlowPool(ctx); err != nil {
				return nil, err
			}
			q := explainQuestion(in)
			r.Confine(q)
			return explainResponse(r, q)
		},
	}.Serve(wire.ExplainAccess)
}

// explainAccessAllowedOp describes ExplainAccessAllowed, which is ExplainAllowed within the caller's
// account.
func explainAccessAllowedOp() *service.Operation {
	return service.Op[wire.ExplainAllowedRequest, wire.ExplainAllowedResponse]{
		Identity: explainAccessAction,
		On: func(r *service.Request, in *wire.ExplainAllowedRequest) service.Resource {
			return r.Confine(question(in.Action, in.Resource, in.Account, in.Region, nil))
		},
		Params: allowedParams,
		Read: func(ctx context.Context, r *service.Request, in *wire.ExplainAllowedRequest) (*wire.ExplainAllowedResponse, error) {
			q := allowedQuestion(in)
			r.Confine(q)
			return allowedResponse(r.Who(ctx, q, orEmpty(in.Marker)))
		},
	}.Serve(wire.ExplainAccessAllowed)
}

func explainParams(in *wire.ExplainRequest, p *audit.Params) {
	p.String("principalArn", in.Principal)
	p.String("action", in.Action)
	p.String("resource", in.Resource)
	p.OptString("account", in.Account)
	p.OptString("region", in.Region)
	p.Strings("contextKeys", slices.Sorted(maps.Keys(in.Context)))
	p.OptString("sessionPolicy", in.SessionPolicy)
	p.OptString("grantId", in.GrantID)
}

func allowedParams(in *wire.ExplainAllowedRequest, p *audit.Params) {
	p.String("action", in.Action)
	p.String("resource", in.Resource)
	p.OptString("account", in.Account)
	p.OptString("region", in.Region)
	p.Strings("contextKeys", slices.Sorted(maps.Keys(in.Context)))
	p.OptString("grantId", in.GrantID)
	p.OptString("marker", in.Marker)
}
