package iam

// AuthorizeResource decides an action on a resource whose policy is optional, such as a secret
// (AWS IAM: "Policy evaluation logic", "Cross-account policy evaluation logic"). policy is nil if
// the resource has none.
//
// In the resource's account, an Allow in either the identity policies or the resource policy is
// sufficient. Unlike a key policy, the resource policy need not delegate to the account. A caller
// from another account needs both, and an operation that supports cross-account use.
func AuthorizeResource(s *Subject, r *Request, policy *Policy, crossAccount bool) Decision {
	e := s.evaluate(r)
	budget := e.left
	o := s.decideOwn(&e)
	var by allowedBy
	var deny statementRef
	if policy != nil {
		by, deny = s.decideKey(policy, &e)
	}
	d := s.authorizeByPolicies(r, &o, &by, deny, crossAccount)
	if !d.Allowed && !d.Explicit && s.Principal.Account == r.Account {
		d = s.authorizeIdentity(r, &o)
	}
	d = s.scoped(&e, d)
	if r.Effort != nil {
		*r.Effort = e.effort(budget)
	}
	return d
}

// checkResourcePrincipals rejects a malformed ARN as a principal of a resource policy.
func (c *clause) checkResourcePrincipals(s *statement) error {
	if c.checkARNs(s) != nil {
		return ErrInvalidPrincipals
	}
	return nil
}
