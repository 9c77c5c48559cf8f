package iam

import (
	"slices"
	"strings"
)

// SecretFindings lists the statements that can refuse calls to Secrets Manager which they allowed up to
// cluster version 9. The codes are secret-key-arn and new-secret-tags.
func (p *Policy) SecretFindings() (found []Finding) {
	for i := range p.statements {
		s := &p.statements[i]
		if slices.ContainsFunc(s.conditions, func(c condition) bool { return c.key == "secretsmanager:kmskeyarn" }) {
			found = append(found, Finding{i + 1, s.sid, "secret-key-arn",
				"secretsmanager:KmsKeyArn is now decided for the secret and each replica separately, and fails closed for an unknown key."})
		}
		e := evaluation{Request: &Request{Action: "secretsmanager:CreateSecret"}, left: maxSteps}
		if p.kind == IdentityPolicy && s.appliesToAction(&e) && slices.ContainsFunc(s.conditions, s.canRefuseTags) {
			found = append(found, Finding{i + 1, s.sid, "new-secret-tags",
				"In CreateSecret, a condition on the resource's tags now sees the tags of the request."})
		}
	}
	return found
}

// canRefuseTags reports whether a condition can refuse a tagged secret but not an untagged one.
func (s *statement) canRefuseTags(c condition) bool {
	onTag := strings.HasPrefix(c.key, "aws:resourcetag/") || strings.HasPrefix(c.key, "secretsmanager:resourcetag/")
	return onTag && (s.deny || c.negated || c.ifExists || c.set == forAllValues || c.family == familyNull)
}
