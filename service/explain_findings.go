package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Finding says how a stored grant or key store can lose access that it had in releases up to
// cluster version 5.
type Finding struct {
	Code   string // the kind of finding; programs may rely on it
	Detail string // human-readable; can contain text that tenants chose
}

// The codes of findings.
const (
	findingGrantCrossAccount = "grant-cross-account"
	findingGrantBoundary     = "grant-boundary"
	findingKeyStoreDeny      = "key-store-deny"
)

// SessionPolicyNote describes the cases that GrantFinding cannot detect. Show it with every list of
// findings.
const SessionPolicyNote = "Session policies are not stored, so they were not checked: " +
	"a session with session policies can use a grant to its role only for the actions that they allow."

// CompiledPolicies holds identity policies and permissions boundaries by the hash of their text, for a
// series of calls of GrantFinding. It must not be nil.
type CompiledPolicies map[[32]byte]*iam.Policy

// stored returns a stored policy, or nil if it does not compile.
func (c CompiledPolicies) stored(view *fsm.View, hash [32]byte) *iam.Policy {
	if _, known := c[hash]; !known {
		c[hash] = parseStored(view, hash, iam.IdentityPolicy)
	}
	return c[hash]
}

// managed returns the default version of a managed policy, or nil if there is none.
func (c CompiledPolicies) managed(view *fsm.View, arn string) *iam.Policy {
	if managed, ok := iam.AWSManaged(arn); ok {
		return managed.Policy
	}
	record, ok := view.ManagedPolicy(arn)
	if !ok {
		return nil
	}
	version, _ := record.Version(record.Default)
	return c.stored(view, version.Hash)
}

// subject returns a principal with its stored policies. ok is false if they are not all known, as for
// a federated user, whose policies depend on who created the session.
func (c CompiledPolicies) subject(view *fsm.View, p *awstypes.Principal) (_ *iam.Subject, ok bool) {
	identity, ok := view.Identity(policyHolder(p))
	if !ok {
		return nil, false
	}
	subject := &iam.Subject{Principal: p}
	for _, id := range append([]string{identity.ID}, identity.Groups...) {
		holder, ok := view.Identity(id)
		if !ok {
			return nil, false
		}
		for _, inline := range holder.Inline {
			subject.Identity = append(subject.Identity, iam.Attached{Policy: c.stored(view, inline.Hash)})
		}
		for _, arn := range holder.Attached {
			subject.Identity = append(subject.Identity, iam.Attached{Policy: c.managed(view, arn)})
		}
	}
	if identity.Boundary != "" {
		subject.Boundary.Policy = c.managed(view, identity.Boundary)
		if subject.Boundary.Policy == nil {
			return nil, false
		}
	}
	return subject, !slices.ContainsFunc(subject.Identity, func(a iam.Attached) bool { return a.Policy == nil })
}

// GrantFinding reports whether the grantee or the retiring principal of a grant can lose access:
// it belongs to another account than the one that created the grant and its own policies do not
// always allow the grant's operations, or it is a user or role whose permissions boundary does not.
// If both principals are affected, the code is the grantee's. Session policies are not covered
// (SessionPolicyNote).
func GrantFinding(view *fsm.View, g *fsm.Grant, policies CompiledPolicies) (Finding, bool) {
	var actions []string
	for _, name := range g.Operations.Names() {
		actions = append(actions, "kms:"+name)
	}
	grantee := holderFinding(view, g, policies, "grantee", g.Grantee, actions)
	retiring := holderFinding(view, g, policies, "retiring principal", g.Retiring, []string{"kms:RetireGrant"})
	switch {
	case grantee.Code == "":
		return retiring, retiring.Code != ""
	case retiring.Code != "":
		grantee.Detail += " " + retiring.Detail
	}
	return grantee, true
}

// holderFinding is like GrantFinding, for one principal of the grant. It returns the zero Finding
// for accounts and services, whose rules have not changed, and for principals that do not exist.
func holderFinding(view *fsm.View, g *fsm.Grant, policies CompiledPolicies, part, name string, actions []string) Finding {
	if name == "" || awstypes.ValidAccount(name) {
		return Finding{}
	}
	p, ok, err := lookupPrincipal(view, name)
	isRole := p.RoleID == name
	if !ok || err != nil || !isRole && p.BoundName() != name {
		return Finding{}
	}
	who := "The " + part + " " + ShowPrincipal(view, name)
	if p.Account != g.Issuer {
		if subject, known := policies.subject(view, &p); known {
			actions = outsidePolicies(subject, g, actions)
		}
		if len(actions) == 0 {
			return Finding{}
		}
		return Finding{findingGrantCrossAccount, who + " is not in the account that created the grant (" + g.Issuer +
			"), so its own policies must now allow " + strings.Join(actions, ", ") + " on the key."}
	}
	if !isRole && p.Type != awstypes.PrincipalUser {
		return Finding{}
	}
	identity, _ := view.Identity(name)
	if identity.Boundary == "" {
		return Finding{}
	}
	outside := outsideBoundary(policies.managed(view, identity.Boundary), &p, g, actions)
	if len(outside) == 0 {
		return Finding{}
	}
	return Finding{findingGrantBoundary, who + " has the permissions boundary " + identity.Boundary +
		", which now limits the grant and does not always allow " + strings.Join(outside, ", ") + " on the key."}
}

// outsideBoundary returns the actions that a boundary does not allow unconditionally on a grant's key.
func outsideBoundary(boundary *iam.Policy, p *awstypes.Principal, g *fsm.Grant, actions []string) []string {
	if boundary == nil {
		return actions
	}
	request := anyRequestOn(g)
	return slices.DeleteFunc(actions, func(action string) bool {
		request.Action = action
		allows, _ := boundary.Effects(&request, &iam.Subject{Principal: p})
		return allows
	})
}

// outsidePolicies returns the actions that a subject's own policies do not allow unconditionally on a
// grant's key.
func outsidePolicies(subject *iam.Subject, g *fsm.Grant, actions []string) []string {
	request := anyRequestOn(g)
	return slices.DeleteFunc(actions, func(action string) bool {
		request.Action = action
		return iam.AuthorizeIdentity(subject, &request).Allowed
	})
}

// anyRequestOn stands for all requests on a grant's key: a conditional Allow does not apply to it, and
// a conditional Deny does.
func anyRequestOn(g *fsm.Grant) iam.Request {
	return iam.Request{Resource: awstypes.KeyARN(g.Region, g.Account, g.KeyID), Account: g.Account, Context: unknownContext{}}
}

// unknownContext reports the value of every condition key as unknown.
type unknownContext struct{}

func (unknownContext) Values(string) ([]string, bool) { return iam.Unknowable, true }

// parseStored compiles a stored policy without a Service's cache. It returns nil if it cannot.
func parseStored(view *fsm.View, hash [32]byte, kind iam.Kind) *iam.Policy {
	text, _ := view.PolicyText(hash)
	policy, _ := iam.Parse(text, kind)
	return policy
}

// KeyStoreFinding reports whether a Deny in the policy of one of its keys can stop a key store.
// Conditions on the time or on the request's source count as if they could hold.
func KeyStoreFinding(view *fsm.View, store *fsm.XKSProxyStore) (Finding, bool) {
	var details []string
	policies := map[[32]byte]*iam.Policy{}
	for _, arn := range store.Keys {
		key, ok := storedKey(view, arn)
		if !ok {
			continue
		}
		if policies[key.PolicyHash] == nil {
			policies[key.PolicyHash] = parseStored(view, key.PolicyHash, iam.KeyPolicy)
		}
		if denied := deniedToStore(view, store, key, policies[key.PolicyHash]); len(denied) > 0 {
			details = append(details, "The policy of "+arn+" has a Deny that now applies to the key store and can refuse "+
				strings.Join(denied, ", ")+".")
		}
	}
	if len(details) == 0 {
		return Finding{}, false
	}
	return Finding{findingKeyStoreDeny, strings.Join(details, " ")}, true
}

// deniedToStore returns the actions of a key store that a key's policy denies in some request.
func deniedToStore(view *fsm.View, store *fsm.XKSProxyStore, key *fsm.Key, policy *iam.Policy) (denied []string) {
	if policy == nil {
		return storeActions
	}
	r := &Request{Call: &Call{Principal: storePrincipal(store)}, View: view, op: new(Operation)}
	r.simulated = &simulatedContext{
		anyCall: true, absent: map[string]bool{}, unknown: map[string]bool{},
		given: map[string][]string{"aws:currenttime": iam.Unknowable, "aws:epochtime": iam.Unknowable},
	}
	res := (&Key{Key: key}).resource()
	for _, action := range storeActions {
		if !r.decideStore(store, action, res, policy).Allowed {
			denied = append(denied, action)
		}
	}
	return denied
}
