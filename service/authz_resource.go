package service

import (
	"cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam"
)

// opaqueReason is the reason given in denials that must not distinguish another account's resource
// from one that does not exist.
const opaqueReason = "because the resource does not exist in this Region, no resource-based policies allow access, or a resource-based policy explicitly denies access"

// checkResource resolves the call's resource, authorizes the operation's actions on it, and adds it
// to the audit record. As with keys, the record of a denial shows only the caller's own resources.
func (s *Service) checkResource(r *Request, in any) error {
	op, res := r.op, &r.Resource
	*res = op.on.complete(r, op.resource(r, in))
	r.resourceMissing = r.resourceMissing || res.Missing
	visible := !res.Missing && res.ownedBy(r.Principal.Account)
	if visible {
		r.recordResource(res)
	}
	if op.Identity != "" {
		if err := s.authorizeOn(r, op.Identity, *res, op.conditions(in)); err != nil {
			return err
		}
	}
	for _, action := range op.also(in) {
		also := *res
		also.unnamed = !op.hasResource
		if err := s.authorizeOn(r, action, also, op.conditions(in)); err != nil {
			return err
		}
	}
	if op.on.requires(op, res) {
		if r.isRetry {
			return nil
		}
		return res.typ.NotFound
	}
	if !visible {
		r.recordResource(res)
	}
	return nil
}

// recordResource adds a resource with a ResourceType to the audit record. Its owner gets a copy of
// the record.
func (r *Request) recordResource(res *Resource) {
	if res.typ != nil && res.owner != "" {
		r.Record.Resources = append(r.Record.Resources, audit.Resource{Account: res.owner, ARN: res.ARN})
	}
}

// authorizeOn authorizes one action on a resource. fromParams supplies the condition keys that come
// from the call's parameters.
func (s *Service) authorizeOn(r *Request, action string, res Resource, fromParams func(string) []string) error {
	decision, err := s.decideOn(r, action, &res, fromParams)
	if err != nil || decision.Allowed {
		return err
	}
	return withLimit(r.denial(decision, action, &res), r.ownerLimit(decision, action, &res, fromParams))
}

func (s *Service) decideOn(r *Request, action string, res *Resource, fromParams func(string) []string) (iam.Decision, error) {
	subject, err := s.subject(r)
	if err != nil {
		return iam.Decision{}, err
	}
	policy, err := s.resourcePolicy(r, res)
	if err != nil {
		return iam.Decision{}, err
	}
	return res.evaluate(subject, r.prepare(action, res, fromParams), policy), nil
}

// resourcePolicy returns the compiled policy of a resource, or nil if it has none.
func (s *Service) resourcePolicy(r *Request, res *Resource) (*iam.Policy, error) {
	kind := res.policyKind()
	switch {
	case r.simulated != nil && r.simulated.keyPolicy != nil && kind == KindKey:
		return r.simulated.keyPolicy, nil
	case r.simulated != nil && r.simulated.resourcePolicy != nil && kind == KindResource:
		return r.simulated.resourcePolicy, nil
	case res.key != nil && res.key.planned != nil:
		return s.policyFromText(r.View, res.key.planned.policy, policyKey{res.Policy, kind.iamKind()})
	case kind == KindResource && res.Policy == [32]byte{}:
		return nil, nil
	}
	return s.policy(r.View, res.Policy, kind.iamKind())
}

// prepare builds the policy engine's request for an action on a resource. The result is stored in
// the Request, so it allocates nothing and is valid until the next decision.
func (r *Request) prepare(action string, res *Resource, fromParams func(string) []string) *iam.Request {
	r.conditions = conditions{Resource: *res, r: r, fromParams: fromParams}
	r.authzRequest = iam.Request{
		Action: action, Resource: res.ARN, Origins: res.Origins, Account: cmp.Or(res.owner, r.Principal.Account),
		Context: &r.conditions, Own: r.serviceSelf && res.typ == nil, Optimistic: r.simulated.isHopeful() || r.anyCircumstances,
	}
	if r.permission != nil {
		r.authzRequest.Effort = &r.permission.Effort
	}
	if r.service != nil { // findings are computed without a Service
		r.authzRequest.Limiter = r
	}
	return &r.authzRequest
}

// evaluate decides a prepared request. Key policies and trust policies must allow every action,
// directly or by delegating to the account. Other resource policies are optional.
func (res *Resource) evaluate(subject *iam.Subject, request *iam.Request, policy *iam.Policy) iam.Decision {
	switch res.policyKind() {
	case KindKey:
		return iam.AuthorizeKey(subject, request, policy, res.crossAccount)
	case KindTrust:
		return iam.AuthorizeTrust(subject, request, policy)
	}
	decision := iam.AuthorizeResource(subject, request, policy, res.crossAccount)
	if policy != nil && decision.Allowed && !res.crossAccount && res.typ != nil && res.typ.SharingPolicy {
		return iam.AuthorizeResource(subject, request, nil, false)
	}
	return decision
}

// denial returns the error for a decision that denies an action on a resource.
func (r *Request) denial(decision iam.Decision, action string, res *Resource) error {
	reason := denialReason(decision, action, res.ownedBy(r.Principal.Account))
	if res.unnamed {
		return r.notAuthorized(action, " "+reason)
	}
	return r.notAuthorized(action, " on resource: "+cmp.Or(res.Shown, res.ARN)+" "+reason)
}

// denialReason returns the end of a denial's message. It reveals nothing about the policy of
// another account's resource.
func denialReason(decision iam.Decision, action string, own bool) string {
	if decision.Ground == iam.ByKeyPolicy && !own {
		return opaqueReason
	}
	return decision.Why(action)
}
