package iam

import (
	"slices"
	"strings"
)

// FindingUnverifiedEmail is the code of the findings of EmailFindings.
const FindingUnverifiedEmail = "unverified-email"

// EmailFindings returns the statements of a trust policy that admit an OpenID Connect provider's users by
// their email address without requiring email_verified. It judges each statement alone.
func EmailFindings(text string) (found []Finding) {
	p, err := Parse(text, TrustPolicy)
	if err != nil {
		return nil
	}
	for i := range p.statements {
		s := &p.statements[i]
		if !s.allowsWebIdentity() {
			continue
		}
		for _, provider := range s.principals.providers {
			issuer := issuerOf(provider)
			if s.trustsUnverifiedEmail(strings.ToLower(issuer)) {
				detail := "The statement admits unverified email addresses, because it does not require " + issuer + ":email_verified to be true."
				found = append(found, Finding{i + 1, s.sid, FindingUnverifiedEmail, detail})
			}
		}
	}
	return found
}

// trustsUnverifiedEmail takes the issuer in lower case.
func (s *statement) trustsUnverifiedEmail(issuer string) bool {
	matchesAddress := func(c condition) bool { return c.key == issuer+":email" && c.family.isText() && !c.negated }
	verifies := func(c condition) bool { return c.key == issuer+":email_verified" && c.requiresTrue() }
	return slices.ContainsFunc(s.conditions, matchesAddress) && !slices.ContainsFunc(s.conditions, verifies)
}

// requiresTrue reports whether the condition holds only if its key is present and true.
func (c *condition) requiresTrue() bool {
	if c.negated || c.holdsAbsent() {
		return false
	}
	if c.family == familyBool {
		return !c.others.has(false)
	}
	isOther := func(p pattern) bool { return !strings.EqualFold(p.text, "true") }
	return c.family.isText() && !slices.ContainsFunc(c.texts, isOther)
}
