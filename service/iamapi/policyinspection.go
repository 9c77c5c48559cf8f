package iamapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// outlineOps returns the operations that report which condition keys and services policies refer
// to. As with the simulator, audit records omit the policies.
func outlineOps() []*service.Operation {
	return []*service.Operation{
		iamOp("GetContextKeysForCustomPolicy", service.Op[wire.GetContextKeysForCustomPolicyRequest, wire.GetContextKeysForCustomPolicyResponse]{
			Read: func(
				ctx context.Context, r *service.Request, in *wire.GetContextKeysForCustomPolicyRequest,
			) (*wire.GetContextKeysForCustomPolicyResponse, error) {
				keys, err := contextKeys(ctx, r, in.PolicyInputList, false)
				return &wire.GetContextKeysForCustomPolicyResponse{ContextKeyNames: keys}, err
			},
		}),
		iamOp("GetContextKeysForPrincipalPolicy", service.Op[wire.GetContextKeysForPrincipalPolicyRequest, wire.GetContextKeysForPrincipalPolicyResponse]{
			On: func(r *service.Request, in *wire.GetContextKeysForPrincipalPolicyRequest) service.Resource {
				return principalResource(r, withActualPath(r, in.PolicySourceArn))
			},
			Params: named("policySourceArn", func(in *wire.GetContextKeysForPrincipalPolicyRequest) string { return in.PolicySourceArn }),
			Read:   getContextKeysForPrincipalPolicy,
		}),
		iamOp("ListPoliciesGrantingServiceAccess", service.Op[wire.ListPoliciesGrantingServiceAccessRequest, wire.ListPoliciesGrantingServiceAccessResponse]{
			On: onPrincipal(func(in *wire.ListPoliciesGrantingServiceAccessRequest) string { return in.Arn }),
			Params: func(in *wire.ListPoliciesGrantingServiceAccessRequest, p *audit.Params) {
				p.String("arn", in.Arn)
				p.Strings("serviceNamespaces", in.ServiceNamespaces)
				pager{marker: in.Marker}.record(p)
			},
			Read: listPoliciesGrantingServiceAccess,
		}),
	}
}

// onPrincipal is the resource of calls that name a user, group or role by its ARN.
func onPrincipal[In any](arn func(*In) string) resource[In] {
	return func(r *service.Request, in *In) service.Resource { return principalResource(r, arn(in)) }
}

func principalResource(r *service.Request, arn string) service.Resource {
	if i, ok := r.SameAccount(arn); ok {
		return r.IdentityResource(i)
	}
	return service.Resource{ARN: arn}
}

// withActualPath corrects the path in the ARN of one of the account's identities.
func withActualPath(r *service.Request, arn string) string {
	if named, _ := r.SameAccount(arn); named != nil && named.ID != "" {
		return named.ARN()
	}
	return arn
}

// principal returns the user, group or role of an ARN. Errors: InvalidInput, NoSuchEntity.
func principal(r *service.Request, arn string) (*fsm.Identity, error) {
	if _, ok := awstypes.ParseARN(arn); !ok {
		return nil, invalidInput("ARN " + arn + " is not valid.")
	}
	i, ok := r.SameAccount(arn)
	if !ok {
		return nil, noSuch("The entity " + arn + " cannot be found.")
	}
	return i, nil
}

// heldPolicy is an identity policy that a user, group or role has: a managed one with its ARN,
// or an inline one with its name.
type heldPolicy struct {
	holder          *fsm.Identity
	arn, name, text string
}

// heldPolicies are the identity policies that apply to i: its own, and those of its groups.
func heldPolicies(r *service.Request, i *fsm.Identity) (out []heldPolicy) {
	for _, inline := range i.Inline {
		out = append(out, heldPolicy{holder: i, name: inline.Name, text: text(r, inline.Hash)})
	}
	for _, arn := range i.Attached {
		out = append(out, heldManaged(r, i, arn)...)
	}
	for _, id := range i.Groups {
		if group, ok := r.View.Identity(id); ok {
			out = append(out, heldPolicies(r, group)...)
		}
	}
	return out
}

// heldManaged returns a managed policy, or nothing for an AWS policy that this version does not have.
func heldManaged(r *service.Request, holder *fsm.Identity, arn string) []heldPolicy {
	p, err := managedPolicy(r, arn)
	if err != nil {
		return nil
	}
	version, _ := p.Version(p.Default)
	return []heldPolicy{{holder: holder, arn: arn, name: p.Name, text: versionText(r, p, version)}}
}

// policyTexts returns the distinct texts of the policies. The state stores each text once, however
// many policies share it, so parsing it once per policy could cost far more than storing it did.
func policyTexts(policies []heldPolicy) (texts []string) {
	seen := map[string]bool{}
	for _, p := range policies {
		if !seen[p.text] {
			seen[p.text] = true
			texts = append(texts, p.text)
		}
	}
	return texts
}

// grantedServices reports, for each stored policy text, the services in which it allows at least
// one action. It holds one parsed policy at a time.
func grantedServices(texts, services []string) (map[string][]bool, error) {
	granted := map[string][]bool{}
	for _, text := range texts {
		o, err := iam.ReadOutline(text)
		if err != nil {
			return nil, fmt.Errorf("reading a stored policy: %w", err)
		}
		grants := make([]bool, len(services))
		for n, name := range services {
			grants[n] = o.Grants(name)
		}
		granted[text] = grants
	}
	return granted, nil
}

func getContextKeysForPrincipalPolicy(
	ctx context.Context, r *service.Request, in *wire.GetContextKeysForPrincipalPolicyRequest,
) (*wire.GetContextKeysForPrincipalPolicyResponse, error) {
	i, err := principal(r, withActualPath(r, in.PolicySourceArn))
	if err != nil {
		return nil, err
	}
	policies := heldPolicies(r, i)
	if i.Boundary != "" {
		policies = append(policies, heldManaged(r, i, i.Boundary)...)
	}
	var texts []string
	for _, p := range policies {
		texts = append(texts, p.text)
	}
	keys, err := contextKeys(ctx, r, append(texts, in.PolicyInputList...), true)
	return &wire.GetContextKeysForPrincipalPolicyResponse{ContextKeyNames: keys}, err
}

// contextKeys returns the distinct condition keys of the policies, each in its first spelling.
// With perPolicy, a key is listed once for each policy that has it.
// Errors: InvalidInput for a malformed policy, and for more keys than fit on a page, since these
// operations have no marker; Throttling.
func contextKeys(ctx context.Context, r *service.Request, policies []string, perPolicy bool) ([]string, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	keys, err := listContextKeys(policies, perPolicy)
	if err != nil && perPolicy { // the keys may fit without their repetitions
		return listContextKeys(slices.Compact(slices.Sorted(slices.Values(policies))), false)
	}
	return keys, err
}

func listContextKeys(policies []string, perPolicy bool) ([]string, error) {
	keys, seen := []string{}, map[string]bool{}
	var budget service.PageLimit
	parsed := map[string][]string{} // many policies can share one text
	for _, text := range policies {
		if _, ok := parsed[text]; !ok {
			o, err := iam.ReadOutline(text)
			if err != nil {
				e, _ := awstypes.AsError(err)
				return nil, invalidInput(e.Message)
			}
			parsed[text] = o.ContextKeys()
		}
		if perPolicy {
			clear(seen)
		}
		for _, key := range parsed[text] {
			key = service.ShortKeyName(key)
			folded := strings.ToLower(key)
			if seen[folded] {
				continue
			}
			fits := budget.Take([]string{key})
			if !fits {
				return nil, invalidInput("The policies have more condition keys than fit into a response of 1 MiB.")
			}
			seen[folded] = true
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// listPoliciesGrantingServiceAccess lists, for each service in the order of the call, the
// policies that allow any of its actions.
func listPoliciesGrantingServiceAccess(
	ctx context.Context, r *service.Request, in *wire.ListPoliciesGrantingServiceAccessRequest,
) (*wire.ListPoliciesGrantingServiceAccessResponse, error) {
	i, err := principal(r, in.Arn)
	if err == nil {
		err = r.UseSlowPool(ctx)
	}
	if err != nil {
		return nil, err
	}
	policies := heldPolicies(r, i)
	granted, err := grantedServices(policyTexts(policies), in.ServiceNamespaces)
	if err != nil {
		return nil, err
	}
	p := pager{list: fmt.Sprintf("ListPoliciesGrantingServiceAccess %s %q", i.ID, in.ServiceNamespaces), marker: in.Marker}
	cursor := func(n int) string { return fmt.Sprintf("%03d", n) } // there are at most 200
	next := func(after string, _ int) (all []int, more bool) {
		for n := range in.ServiceNamespaces {
			if cursor(n) > after {
				all = append(all, n)
			}
		}
		return all, false
	}
	page, err := scan(p, next, cursor, everything, func(n int) wire.ListPoliciesGrantingServiceAccessEntry {
		entry := wire.ListPoliciesGrantingServiceAccessEntry{ServiceNamespace: &in.ServiceNamespaces[n], Policies: []wire.PolicyGrantingServiceAccess{}}
		for at := range policies {
			if granted[policies[at].text][n] {
				entry.Policies = append(entry.Policies, policies[at].granting())
			}
		}
		return entry
	})
	if err != nil {
		return nil, err
	}
	return &wire.ListPoliciesGrantingServiceAccessResponse{PoliciesGrantingServiceAccess: page.items, IsTruncated: page.truncated, Marker: page.marker}, nil
}

// granting renders the policy. Only an inline policy names its entity.
func (p *heldPolicy) granting() wire.PolicyGrantingServiceAccess {
	if p.arn != "" {
		return wire.PolicyGrantingServiceAccess{PolicyName: p.name, PolicyType: "MANAGED", PolicyArn: &p.arn}
	}
	return wire.PolicyGrantingServiceAccess{
		PolicyName: p.name, PolicyType: "INLINE", EntityType: strings.ToUpper(nouns[p.holder.Kind]), EntityName: &p.holder.Name,
	}
}
