package iam

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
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
	var d struct{ Statement json.RawMessage }
	err := json.Unmarshal([]byte(document), &d)
	list := []json.RawMessage{d.Statement}
	if err == nil && d.Statement[0] == '[' {
		err = json.Unmarshal(d.Statement, &list)
	}
	var text bytes.Buffer
	if err == nil {
		err = json.Compact(&text, list[index])
	}
	if err != nil {
		panic("kmsd: a policy that was parsed: " + err.Error())
	}
	return text.String()
}

// StatementSpan returns where a statement, counted from 0, begins and ends in a policy document
// that Parse accepts, in bytes.
func StatementSpan(document string, index int) (from, to int) {
	d := json.NewDecoder(strings.NewReader(document))
	var raw json.RawMessage
	next := func(into any) {
		if err := d.Decode(into); err != nil {
			panic("kmsd: a policy that was parsed: " + err.Error())
		}
	}
	for _, err := d.Token(); err == nil && d.More(); { // skips the opening brace
		var name any
		if name, err = d.Token(); err != nil {
			break
		}
		if name != "Statement" {
			next(&raw)
			continue
		}
		before := d.InputOffset()
		if rest := strings.TrimLeft(document[before:], ": \t\r\n"); rest[0] == '[' {
			if _, err = d.Token(); err != nil {
				break
			}
			for range index {
				next(&raw)
			}
		}
		next(&raw)
		to = int(d.InputOffset())
		return to - len(raw), to
	}
	panic("kmsd: a policy without statements")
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
