package iam

import (
	"cmp"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The effect of a grant depends on the account that created it and on the principal that it names:
//
//	created by            names                          the caller's own policies
//	the caller's account  the session or federated user  must not deny
//	the caller's account  the user or role               and boundary and session policies must allow
//	another account       any of these                   and an identity policy must allow
//	any account           the account                    as in the row above
//
// The same holds for the right to retire a grant. AWS does not document this; it was observed.

// Grants finds grants on the resource that allow the request (AWS KMS: "Grants in AWS KMS"). It is
// consulted when policies have not allowed the request. Unless it is also an issuedGrants, its
// grants count as created by the resource's account for a user or a role.
type Grants interface {
	// Find returns the id of a grant to the caller's account, or of one to the caller
	// itself or to its role; empty without one.
	Find(toAccount bool) (id string)
}

// issuedGrants is a Grants that knows which account created each grant.
type issuedGrants interface {
	Grants
	// FindOwn returns the id of a grant that the caller's account created for the caller's
	// role, or for the caller itself; empty without one.
	FindOwn(toRole bool) (id string)
}

// authorizeGranted decides a request that policies have neither allowed nor, as far as the caller
// may know, explicitly denied. d is the decision without grants. A caller from another account that
// no grant names learns nothing beyond d.
func (s *Subject) authorizeGranted(r *Request, o *callerResult, d Decision) Decision {
	id, toAccount := s.ownGrant(r, o), false
	if id != "" {
		return Decision{Allowed: true, Ground: ByGrant, Policy: id}
	}
	id = r.Grants.Find(false)
	if id == "" {
		id, toAccount = r.Grants.Find(true), true
	}
	switch {
	case id == "":
		return d
	case o.denied.Explicit:
		return o.denied
	case o.allows(s), s.Principal.IsService() && !toAccount && o.withinLimits():
		return Decision{Allowed: true, Ground: ByGrant, Policy: id}
	}
	return o.implicitDeny()
}

// ownGrant returns a grant that allows the call without an Allow in an identity policy. It does
// not search if the caller has such an Allow, because any grant will do then.
func (s *Subject) ownGrant(r *Request, o *callerResult) (id string) {
	if s.Principal.IsService() || o.denied.Explicit || o.allows(s) {
		return ""
	}
	grants, ok := r.Grants.(issuedGrants)
	if !ok {
		if s.Principal.Account == r.Account && o.withinLimits() {
			return r.Grants.Find(false)
		}
		return ""
	}
	if s.isSession() || o.withinLimits() {
		id = grants.FindOwn(false)
	}
	if id == "" && o.withinLimits() {
		id = grants.FindOwn(true)
	}
	return id
}

// isSession reports whether the caller's own name is that of a role session or a federated user.
// Temporary credentials of an IAM user have the user's name.
func (s *Subject) isSession() bool {
	return s.Principal.Type == awstypes.PrincipalAssumedRole || s.Principal.Type == awstypes.PrincipalFederated
}

// Retirer describes a caller's relationship to a grant that it asks to retire.
type Retirer struct {
	// Named is set if the caller or its role is the grant's retiring principal.
	Named bool
	// Account is set if the caller's account may retire the grant: it owns the key, it created the
	// grant, or the grant names it.
	Account bool
	// Itself is set in addition to Named if the grant names the caller, and not only its role.
	Itself bool
	// Issuer is the account that created the grant; empty for the key's account.
	Issuer string
}

// AuthorizeRetire decides whether the caller may retire a grant on a key (AWS KMS: "Retiring and
// revoking grants"). The grant and the caller's own policies decide. An Allow in the key policy has
// no effect, but a Deny applies.
func AuthorizeRetire(s *Subject, r *Request, policy *Policy, is Retirer) Decision {
	e := s.evaluate(r)
	o := s.decideOwn(&e)
	_, deny := s.decideKey(policy, &e)
	is.Issuer = cmp.Or(is.Issuer, r.Account)
	return s.scoped(&e, s.authorizeRetire(&o, deny, is))
}

func (s *Subject) authorizeRetire(o *callerResult, deny statementRef, is Retirer) Decision {
	switch {
	case o.denied.Explicit && (is.Named || is.Account):
		return o.denied
	case deny.ok():
		return deny.decision(false, ByKeyPolicy)
	case is.Named && s.mayRetireAsNamed(o, is):
		return Decision{Allowed: true, Ground: ByGrant}
	case !is.Account && !is.Named:
		return Decision{Ground: ByKeyPolicy}
	case !o.allows(s):
		return o.implicitDeny()
	}
	return o.identity.decision(true, ByIdentity)
}

// mayRetireAsNamed reports whether the policies of a caller that a grant names let it retire the grant.
func (s *Subject) mayRetireAsNamed(o *callerResult, is Retirer) bool {
	switch {
	case s.Principal.IsService():
		return o.withinLimits()
	case is.Issuer != s.Principal.Account:
		return o.allows(s)
	}
	return o.withinLimits() || is.Itself && s.isSession()
}
