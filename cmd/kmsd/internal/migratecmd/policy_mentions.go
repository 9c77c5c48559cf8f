package migratecmd

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// A mention is a value of Principal, NotPrincipal or a condition on aws:PrincipalArn.
type mention struct {
	text        string
	inCondition bool
	// restricts is set if a Deny applies to the principal, or an Allow excepts it. Without the mention, the
	// principal could have more access.
	restricts bool
}

// classifyPath reports whether the values at a statement's path name principals, and whether the statement
// applies to everyone but them.
func classifyPath(path string) (namesPrincipals, isNegated bool) {
	if path == "Principal AWS" || path == "NotPrincipal AWS" {
		return true, strings.HasPrefix(path, "Not")
	}
	condition, isCondition := strings.CutPrefix(path, "Condition ")
	operator, key, _ := strings.Cut(condition, " ")
	return isCondition && strings.EqualFold(key, "aws:PrincipalArn"), strings.Contains(operator, "Not")
}

func (s statement) mentions() (all []mention) {
	for _, path := range slices.Sorted(maps.Keys(s)) {
		namesPrincipals, isNegated := classifyPath(path)
		if !namesPrincipals {
			continue
		}
		for _, text := range s[path] {
			all = append(all, mention{text: text, inCondition: strings.HasPrefix(path, "Condition "), restricts: s.denies() != isNegated})
		}
	}
	return all
}

// isPattern reports whether the text has a wildcard or a variable.
func (m mention) isPattern() bool { return m.inCondition && strings.ContainsAny(m.text, "*?{") }

// principal returns the one user, role or session that the mention stands for.
func (m mention) principal() (principal, bool) {
	p, ok := parsePrincipal(m.text)
	neverMatches := m.inCondition && p.isSession() // the aws:PrincipalArn of a session is its role's
	return p, ok && !m.isPattern() && !neverMatches
}

// restricted returns the users, roles and sessions that the statement restricts.
func (s statement) restricted() (all []principal) {
	for _, m := range s.mentions() {
		if p, ok := m.principal(); ok && m.restricts {
			all = append(all, p)
		}
	}
	return all
}

// A use sums up a policy's mentions of one text.
type use struct {
	text                           string
	principal                      // if isPrincipal is set
	isPrincipal, isPattern, inDeny bool
	isRestricted                   bool
	// mustExist is set if the target itself rejects the policy without the principal.
	mustExist bool
}

// uses returns them in the order of their texts.
func (p policy) uses() []use {
	byText := map[string]use{}
	for _, s := range p.statements {
		for _, m := range s.mentions() {
			u := byText[m.text]
			u.text = m.text
			if named, ok := m.principal(); ok {
				u.principal, u.isPrincipal = named, true
			}
			u.isPattern = u.isPattern || m.isPattern()
			u.inDeny = u.inDeny || s.denies()
			u.isRestricted = u.isRestricted || m.restricts
			u.mustExist = u.mustExist || !m.inCondition
			byText[m.text] = u
		}
	}
	return slices.SortedFunc(maps.Values(byText), func(a, b use) int { return strings.Compare(a.text, b.text) })
}

// principals returns each user, role and session of the policy once.
func (p policy) principals() (all []principal) {
	for _, u := range p.uses() {
		if u.isPrincipal {
			all = append(all, u.principal)
		}
	}
	return all
}

// replace returns the policy with other ARNs in its mentions. The rest of its text stays as it is, also where an
// encryption context has one of the ARNs.
func (p policy) replace(arns map[string]string) policy {
	if len(arns) == 0 {
		return p
	}
	var text strings.Builder
	copied := 0
	eachString(p.text, "", 0, func(path, value string, start, end int) {
		_, inStatement, _ := strings.Cut(path, " ")
		namesPrincipals, _ := classifyPath(inStatement)
		if namesPrincipals && arns[value] != "" {
			quoted, _ := json.Marshal(arns[value]) // a string has no error
			text.WriteString(p.text[copied:start])
			text.Write(quoted)
			copied = end
		}
	})
	replaced, _ := parsePolicy(text.String() + p.text[copied:]) // only strings have changed
	return replaced
}

// eachString visits the string values inside a valid JSON text, with their paths and the offsets of their quoted
// forms. The text itself has the given path and offset.
func eachString(text, path string, offset int, visit func(path, value string, start, end int)) {
	for p := range jsonobject.Parts(text) {
		inner := path
		if p.At != p.ValueAt { // it has a name
			inner = strings.TrimPrefix(path+" "+p.Name, " ")
		}
		var value string
		if p.Value[0] == '"' && json.Unmarshal([]byte(p.Value), &value) == nil {
			visit(inner, value, offset+p.ValueAt, offset+p.End())
		} else {
			eachString(p.Value, inner, offset+p.ValueAt, visit)
		}
	}
}
