package service

import (
	"strings"

	"github.com/kmsd/kmsd/iam"
)

// onResource decides an action on a resource with a ResourceType.
func (x *explainer) onResource() error {
	r, op := x.call, x.action.op
	if x.arn.Service != op.on.Type.Service {
		return x.wrongResource("the ARN of a resource of " + op.on.Type.Service)
	}
	res := op.on.complete(r, op.on.Type.LookUp(r, x.out.Resource))
	if x.shown != "" {
		res.Shown = x.shown
	} else if op.on.requires(op, &res) {
		return notFound("resource", x.out.Resource)
	}
	own := defaultConditions(op.conditions)
	x.authorize = func() (iam.Decision, error) { return r.service.decideOn(r, x.action.name, &res, own) }
	decision, err := x.authorize()
	if err != nil {
		return err
	}
	x.out.Resource = res.ARN
	x.conclude(decision, func() error { return r.denial(decision, x.action.name, &res) })
	return nil
}

// policyNames are the names that explanations give to the policies of resources.
var policyNames = map[PolicyKind]string{KindKey: "default", KindTrust: "trust policy", KindResource: "resource policy"}

// consulted returns the resource's policy for an explanation, or nil if it has none.
func (res *Resource) consulted() *Consulted {
	if res.Policy == [32]byte{} {
		return nil
	}
	kind := res.policyKind()
	return &Consulted{Kind: kind, Name: policyNames[kind], Holder: res.ARN, ground: iam.ByKeyPolicy, hash: res.Policy}
}

// entity returns the user, group, role, policy, provider or instance profile that the question
// names, with the name that IAM's denials use for it.
func (x *explainer) entity() Resource {
	r, res := x.call, Resource{ARN: x.out.Resource}
	noun, path, _ := strings.Cut(x.arn.Resource, "/")
	name := path[strings.LastIndexByte(path, '/')+1:]
	switch {
	case noun == "policy" && name != "" && r.op.Makes:
		res.Shown = noun + " " + name
	case r.op.Makes:
	case noun == "policy" && name != "":
		res.Shown = noun + " " + res.ARN
		if p, ok := r.View.ManagedPolicy(res.ARN); ok {
			res.Tags = p.Tags
		}
	case noun == "oidc-provider":
		if p, ok := r.View.OpenIDProvider(x.arn.Account, path); ok {
			res.Tags = p.Tags
		}
	case noun == "saml-provider":
		if p, ok := r.View.SAMLProvider(x.arn.Account, path); ok {
			res.Tags = p.Tags
		}
	case noun == "instance-profile" && name != "":
		res.Shown = "instance profile " + name
		if p, ok := r.View.InstanceProfile(x.arn.Account, name); ok && p.ARN() == res.ARN {
			res.Tags = p.Tags
		}
	case kinds[noun] != 0 && name != "":
		if i, ok := identityNamed(r.View, x.arn.Account, kinds[noun], name); ok && i.ARN() == res.ARN {
			res = r.IdentityResource(i)
		}
		res.Shown = noun + " " + name
	}
	return res
}
