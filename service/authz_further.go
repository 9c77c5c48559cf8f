package service

import (
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/iam"
)

// A Permission is an action on a resource that a handler needs besides those of its descriptor.
type Permission struct {
	Action string
	ResourceTraits
	Resource Resource
	// Region is aws:RequestedRegion, if it is not the call's.
	Region string
	// Conditions is like Op.Conditions. It may be nil.
	Conditions func(key string) []string
	// Policy, if set, is evaluated instead of the resource's stored policy.
	Policy *iam.Policy
	// Effort, if set, receives the decision's steps, for a handler that must limit its work.
	Effort *iam.Effort
}

// Authorize returns the denial if the caller lacks the permission. Otherwise it returns the resource,
// which may be Missing.
func (r *Request) Authorize(p Permission) (Resource, error) {
	res := p.ResourceTraits.apply(r, p.Resource)
	res.region = p.Region
	if p.Conditions == nil {
		p.Conditions = noConditions
	}
	if err := r.deciding(func() error { return r.authorizeWith(p, &res) }); err != nil {
		return Resource{}, err
	}
	return res, nil
}

func (r *Request) authorizeWith(p Permission, res *Resource) error {
	subject, err := r.service.subject(r)
	if err != nil {
		return err
	}
	if p.Policy == nil {
		if p.Policy, err = r.service.resourcePolicy(r, res); err != nil {
			return err
		}
	}
	request := r.prepare(p.Action, res, p.Conditions)
	request.Effort = p.Effort
	if decision := res.evaluate(subject, request, p.Policy); !decision.Allowed {
		return r.denial(decision, p.Action, res)
	}
	return nil
}

// RecordResource adds a resource that Authorize returned to the audit record, unless it is already there.
func (r *Request) RecordResource(res Resource) {
	if !slices.ContainsFunc(r.Record.Resources, func(listed audit.Resource) bool { return listed.ARN == res.ARN }) {
		r.recordResource(&res)
	}
}
