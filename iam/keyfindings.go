package iam

import (
	"fmt"
	"slices"
	"strings"
)

// KeyFindings lists the statements of a key policy that cannot have their written effect. keyARN is empty
// if the key is unknown. The codes are iam-only-condition and no-effect.
func KeyFindings(text, keyARN string) (found []Finding) {
	p, err := Parse(text, KeyPolicy)
	if err != nil {
		return nil
	}
	doc, _ := parseDocument(text) // Parse has read it
	for i, written := range statementValues(text) {
		s := &p.statements[i]
		if key, ok := written.iamOnlyKey(); ok {
			detail := fmt.Sprintf("%.80q never has a value in a key policy, so new statements with it are refused. Use it in an IAM policy.", key.Name)
			found = append(found, Finding{i + 1, s.sid, "iam-only-condition", detail})
		}
		if reason := s.whyNoEffect(&doc.statements[i], policyHolders["kms"], keyARN); reason != "" {
			found = append(found, Finding{i + 1, s.sid, "no-effect", "The statement has no effect, because " + reason + "."})
		}
	}
	return found
}

func (s *statement) coversAction(action string) bool {
	return s.appliesToAction(&evaluation{Request: &Request{Action: action}, left: maxSteps})
}

// mayCover counts a resource with a variable as a match.
func (s *statement) mayCover(arn string) bool {
	hasVariable := slices.ContainsFunc(s.resources, func(p pattern) bool { return len(p.vars) > 0 })
	return hasVariable || s.coversResource(&matcher{evaluation: &evaluation{Request: &Request{Resource: arn}, left: maxSteps}})
}

// mayBeKey reports whether a resource could match some key. It compares the service and the type, up to their
// first wildcard.
func mayBeKey(resource string) bool {
	mayBe := func(pattern, want string) bool {
		end := strings.IndexAny(pattern, "*?")
		return pattern == want || (end >= 0 && strings.HasPrefix(want, pattern[:end]))
	}
	parts := strings.SplitN(resource, ":", arnParts)
	if len(parts) < arnParts || strings.Contains(resource, "${") {
		return strings.ContainsAny(resource, "*$")
	}
	resourceType, _, _ := strings.Cut(parts[5], "/")
	return mayBe(parts[2], "kms") && mayBe(resourceType, "key")
}

func (c *clause) mayCoverSomeKey() bool {
	if c.notResource {
		return !slices.Contains(c.resources, "*")
	}
	return slices.ContainsFunc(c.resources, mayBeKey)
}

// CoveredActions returns those of the actions on a key to which a statement, counted from 0, can apply.
// It ignores the statement's principals and conditions.
func (p *Policy) CoveredActions(index int, keyARN string, actions []string) []string {
	s := &p.statements[index]
	if s.void || !s.mayCover(keyARN) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(actions), func(action string) bool { return !s.coversAction(action) })
}
