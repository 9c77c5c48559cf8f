package iam

import (
	"slices"
	"strings"
)

// A DeniedARN is a value of aws:PrincipalArn for which a Deny statement applies.
type DeniedARN struct {
	Statement int // counted from 1
	ARN       string
	// IgnoresCase is set if the condition does.
	IgnoresCase bool
}

// DeniedARNs lists the values without wildcards or variables that a policy's Deny statements require of
// aws:PrincipalArn. Unlike those of a Principal element, they need not exist. It returns nil for an invalid policy.
func DeniedARNs(text string, kind Kind) (found []DeniedARN) {
	p, err := Parse(text, kind)
	if err != nil {
		return nil
	}
	doc, _ := parseDocument(text) // Parse has read it
	for i := range p.statements {
		s := &p.statements[i]
		for j, c := range s.conditions {
			comparesText := slices.Contains([]family{familyString, familyStringFold, familyLike, familyARN}, c.family)
			if !s.deny || c.key != "aws:principalarn" || c.negated || !comparesText {
				continue
			}
			special := "$" // StringEquals has no wildcards
			if c.family == familyLike || c.family == familyARN {
				special = "$*?"
			}
			for _, value := range doc.statements[i].conditions[j].values {
				if !strings.ContainsAny(value, special) {
					found = append(found, DeniedARN{i + 1, value, c.family == familyStringFold})
				}
			}
		}
	}
	return found
}
