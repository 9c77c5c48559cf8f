package iam

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The actions that repair a key's policy.
const (
	getKeyPolicy = "kms:GetKeyPolicy"
	putKeyPolicy = "kms:PutKeyPolicy"
)

// authorizeRepair decides kms:GetKeyPolicy after a statement that ParseNew refuses has failed closed.
// A caller who may replace the key's policy, and could read it under the legacy rules, still can:
// otherwise the policy could only be overwritten unseen.
func (s *Subject) authorizeRepair(r *Request, policy *Policy, crossAccount bool) Decision {
	put := *r
	put.Action, put.Grants = putKeyPolicy, nil
	e := s.evaluate(&put)
	if d := s.authorizeKey(&e, policy, false); !d.Allowed {
		return d
	}
	e = s.evaluate(r)
	e.allLegacy = true
	return s.authorizeKey(&e, policy, crossAccount)
}

// needsBothRules reports whether the condition must satisfy both sets of rules even for
// kms:PutKeyPolicy. Otherwise a caller could take over a key with the tag "ſales" where "sales" is
// withheld. The decision for ordinary values is unchanged, and so is that for a root user, who has no tags.
func (c *condition) needsBothRules(e *evaluation, deny bool) bool {
	return (e.caller == nil || e.caller.Type != awstypes.PrincipalRoot) && c.isRegular(deny)
}

// isRegular reports whether the two sets of rules agree on the condition for the ordinary values of a
// PutKeyPolicy request. Of the multivalued keys, only kms:ResourceAliases has several values there.
func (c *condition) isRegular(deny bool) bool {
	irregularText := func(p pattern) bool {
		return c.family == familyARN && !p.parts || p.hasMultivaluedVariable() || p.hasOverlongVariable()
	}
	if c.others != nil && slices.ContainsFunc(c.others.networks, func(n network) bool { return n.irregular }) {
		return false
	}
	anyAlias := c.lacksSet && !deny && c.key == "kms:resourcealiases"
	return !c.overlong && !c.malformedARN && !anyAlias && !slices.ContainsFunc(c.texts, irregularText)
}

// isLenient reports whether only the legacy rules would decide kms:PutKeyPolicy under one of the
// statement's conditions.
func (s *statement) isLenient(c *condition, kind Kind) bool {
	compared := kind == IdentityPolicy || kind == KeyPolicy && !c.identityOnly
	if !compared || s.void || c.isRegular(s.deny) {
		return false
	}
	return s.coversAction(putKeyPolicy)
}

const lenientCondition = `A statement that covers kms:PutKeyPolicy cannot have a condition with "*" or a variable in place of ` +
	"several parts of an ARN, a multivalued key as a variable, an IPv6 network with a dotted quad or with bits beyond its " +
	"prefix, or, in an Allow, kms:ResourceAliases without ForAnyValue or ForAllValues."

func checkKeyControl(kind Kind) check {
	return func(_ *clause, s *statement) error {
		for i := range s.conditions {
			if s.isLenient(&s.conditions[i], kind) {
				return malformed(lenientCondition)
			}
		}
		return nil
	}
}
