package migratecmd

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// This file finds the restrictions that an application or person would escape by replacing a user or role.
// They refuse the policy, because the replacement hands on all that the policy allows.

var knownActions = sync.OnceValue(func() *policynames.Catalog { return policynames.Actions(nil) })

// checkReplacement refuses a replacement under which one of the policy's restrictions may lapse.
func (p policy) checkReplacement(r replacement) error {
	for _, s := range p.statements {
		if restriction := s.lapse(r); restriction != "" {
			return fmt.Errorf("its policy restricts %s by %.200s, which may not restrict %s in its place",
				resourceOf(r.Source), restriction, resourceOf(r.Target))
		}
	}
	return nil
}

// lapse names the part of the statement that may restrict the source's principal and not its successor, or returns "".
func (s statement) lapse(r replacement) string {
	if s.coversNoAction() || s.namesOnlyOthers(r.Source) {
		return ""
	}
	if s.exemptsOnlyAsUser(r) {
		return "a NotPrincipal that exempts none of its sessions"
	}
	for _, path := range slices.Sorted(maps.Keys(s)) {
		if s.wildcardLapses(path, r) {
			return "a wildcard in " + strings.Join(s[path], ", ")
		}
		if key := s.lapsingAttribute(path, r); key != "" {
			return key
		}
	}
	return ""
}

// coversNoAction reports whether the statement has never had an effect, as with a misspelled action.
func (s statement) coversNoAction() bool {
	mayExist := func(action string) bool { return !knownActions().MatchesNothing(action) }
	return len(s["Action"]) > 0 && !slices.ContainsFunc(s["Action"], mayExist)
}

// namesOnlyOthers reports whether the statement's Principal lists only other users and roles.
func (s statement) namesOnlyOthers(arn string) bool {
	mayInclude := func(text string) bool { return text == arn || !identityARN.MatchString(text) }
	return len(s["Principal AWS"]) > 0 && !slices.ContainsFunc(s["Principal AWS"], mayInclude)
}

// exemptsOnlyAsUser reports whether a Deny's NotPrincipal lists a role without a session. That exempts nobody, but
// would exempt the user that replaces the role.
func (s statement) exemptsOnlyAsUser(r replacement) bool {
	role, _ := parsePrincipal(r.Source)
	isSession := func(text string) bool { return strings.Contains(text, ":assumed-role/"+role.name+"/") }
	exempted := s["NotPrincipal AWS"]
	return r.makesRoleAUser() && s.denies() && slices.Contains(exempted, role.arn) && !slices.ContainsFunc(exempted, isSession)
}

func (r replacement) makesRoleAUser() bool {
	return strings.HasPrefix(resourceOf(r.Source), kindRole) && strings.HasPrefix(resourceOf(r.Target), kindUser)
}

// wildcardLapses reports whether a condition on aws:PrincipalArn treats the successor better than the original.
func (s statement) wildcardLapses(path string, r replacement) bool {
	namesPrincipals, isNegated := classifyPath(path)
	if !namesPrincipals || slices.Contains(s[path], r.Source) { // that mention is replaced
		return false
	}
	operator := operatorOf(path)
	hasWildcards := strings.Contains(operator, "Like") || strings.Contains(operator, "Arn")
	matches := func(arn string) bool {
		return slices.ContainsFunc(s[path], func(pattern string) bool { return mayMatch(pattern, arn, hasWildcards) })
	}
	if restricts := s.denies() != isNegated; restricts {
		return matches(r.Source) && !matches(r.Target)
	}
	return !matches(r.Source) && matches(r.Target) && !slices.Contains(s[path], r.Target)
}

// operatorOf returns "" unless the path is that of a condition.
func operatorOf(path string) string {
	condition, isCondition := strings.CutPrefix(path, "Condition ")
	if !isCondition {
		return ""
	}
	operator, _, _ := strings.Cut(condition, " ")
	return operator
}

// mayMatch lets a variable stand for any text within one part of an ARN.
func mayMatch(pattern, arn string, hasWildcards bool) bool {
	expression := quotedVariable.ReplaceAllString(regexp.QuoteMeta(pattern), `[^:/]*`)
	if hasWildcards {
		expression = strings.NewReplacer(`\*`, `.*`, `\?`, `.`).Replace(expression)
	}
	matches, _ := regexp.MatchString("^"+expression+"$", arn) // it is well-formed
	return matches
}

var quotedVariable = lazyre.New(`\\\$\\\{[^}]*\}`)

// lapsingAttribute returns the attribute of the caller by which a Deny may miss the successor, or "".
func (s statement) lapsingAttribute(path string, r replacement) string {
	if s.allows() {
		return ""
	}
	element := policy{statements: []statement{{path: s[path]}}}
	return element.findAny(r.lapsingKeys(operatorOf(path))...)
}

// lapsingKeys returns the condition keys for which an operator may be true of the original and false of the successor.
// The successor lacks the original's tags. Unlike a role's session, a user has a name, and no value for MFA.
func (r replacement) lapsingKeys(operator string) (keys []string) {
	trueWithoutKey := matchesWithoutKey.MatchString(operator)
	falseWithoutKey := !trueWithoutKey || operator == "Null" || strings.HasPrefix(operator, "ForAnyValue:")
	if falseWithoutKey {
		keys = append(keys, "aws:PrincipalTag/")
	}
	if !r.makesRoleAUser() {
		return keys
	}
	if falseWithoutKey {
		keys = append(keys, "aws:MultiFactorAuthPresent")
	}
	if trueWithoutKey {
		keys = append(keys, "aws:username")
	}
	return append(keys, "aws:PrincipalType")
}
