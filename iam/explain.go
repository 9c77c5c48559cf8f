package iam

import (
	"bytes"
	"encoding/json"
	"slices"
)

// String names the kind of policy as AccessDeniedException does.
func (g DecisionSource) String() string { return groundTexts[g] }

// Decided reports whether a statement determined the decision, in which case Policy, Statement and
// Sid identify it. Otherwise a grant allowed the action, the caller is a root user and was allowed,
// or the action was implicitly denied.
func (d Decision) Decided() bool {
	return d.Explicit || d.Allowed && d.Ground != ByGrant && (d.Ground == ByKeyPolicy || d.Policy != "")
}

// Effects reports whether any statement of the policy allows the request and whether any denies it,
// regardless of other policies. In a policy that names principals, only the statements that name
// the caller or its account count.
func (p *Policy) Effects(r *Request, caller *Subject) (allows, denies bool) {
	e := caller.evaluate(r)
	for i := range p.statements {
		s := &p.statements[i]
		if p.kind != IdentityPolicy && s.names(caller) == 0 || !s.applies(&e, p.kind) {
			continue
		}
		allows, denies = allows || !s.deny, denies || s.deny
	}
	return allows, denies
}

// StatementText returns a statement, counted from 0, of a policy document that Parse
// accepts, as JSON without white space.
func StatementText(document string, index int) string {
	var text bytes.Buffer
	_ = json.Compact(&text, []byte(statementValues(document)[index].text)) // the document is valid
	return text.String()
}

// StatementSpan returns where a statement, counted from 0, begins and ends in a policy document
// that Parse accepts, in bytes.
func StatementSpan(document string, index int) (from, to int) {
	statement := statementValues(document)[index]
	return statement.at, statement.at + len(statement.text)
}

// CanAllow reports whether an Allow statement covers the action, for any resource and under any
// conditions.
func (p *Policy) CanAllow(action string) bool {
	e := evaluation{Request: &Request{Action: action}, left: maxSteps}
	return slices.ContainsFunc(p.statements, func(s statement) bool { return !s.deny && !s.void && s.appliesToAction(&e) })
}

// ServicePrincipals returns the service principals that the policy names, as written.
func (p *Policy) ServicePrincipals() (names []string) {
	for i := range p.statements {
		names = append(names, p.statements[i].principals.services...)
	}
	return names
}
