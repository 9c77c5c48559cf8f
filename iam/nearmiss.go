package iam

import "slices"

// A NearMiss is an Allow statement that does not apply to a request because of one element.
type NearMiss struct {
	Statement int    // counted from 0
	Element   string // "Principal", "Action", "Resource" or "Condition", also for their Not forms
	// ConditionKey is the key, in lower case, of the first condition that does not hold.
	ConditionKey string
	// Misnamed is set if the statement has the resource under a name that policies cannot use.
	Misnamed bool
}

// Closer reports whether m is more likely than other to be the statement that was meant for the request.
// Every near miss is closer than the zero value.
func (m NearMiss) Closer(other NearMiss) bool {
	if m.Misnamed != other.Misnamed {
		return m.Misnamed
	}
	order := []string{"Principal", "Action", "Resource", "Condition"}
	return slices.Index(order, m.Element) > slices.Index(order, other.Element)
}

// Nearest returns the policy's closest near miss, or the zero value. wrongNames are the ARNs that are
// often mistaken for the resource's. It has the step budget of one decision, and no decision calls it.
func (p *Policy) Nearest(r *Request, caller *Subject, wrongNames []string) (nearest NearMiss) {
	e := caller.evaluate(r)
	for i := range p.statements {
		s := &p.statements[i]
		if s.deny || s.void {
			continue
		}
		m := matcher{evaluation: &e, legacy: !s.inSession && keepsLegacyRules(e.Action)}
		miss := s.nearMiss(&m, p.kind, caller)
		miss.Statement = i
		miss.Misnamed = miss.Element == "Resource" && s.listsAny(&m, wrongNames)
		if !e.exceeded() && miss.Closer(nearest) {
			nearest = miss
		}
	}
	return nearest
}

// nearMiss returns the element that fails. Conditions count only if all other elements match.
func (s *statement) nearMiss(m *matcher, kind Kind, caller *Subject) NearMiss {
	principal := kind == IdentityPolicy || s.names(caller) != 0
	action := s.appliesToAction(m.evaluation)
	resource := kind == TrustPolicy || s.appliesToResource(m)
	switch {
	case principal && action && resource:
		for i := range s.conditions {
			if c := &s.conditions[i]; !c.holds(m, kind, false) {
				return NearMiss{Element: "Condition", ConditionKey: c.key}
			}
		}
	case principal && action:
		return NearMiss{Element: "Resource"}
	case principal && resource:
		return NearMiss{Element: "Action"}
	case action && resource:
		return NearMiss{Element: "Principal"}
	}
	return NearMiss{}
}

// listsAny reports whether the statement's Resource matches one of the ARNs.
func (s *statement) listsAny(m *matcher, arns []string) bool {
	return !s.notResource && slices.ContainsFunc(arns, func(arn string) bool {
		return m.spend(globSteps*len(s.resources)) && slices.ContainsFunc(s.resources, func(p pattern) bool { return p.matchesARN(arn, m) })
	})
}
