package trailapi

import (
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/keyshare"
)

// These say what changes without a person, and what to do.
const (
	effectRotation = "The built-in rotation acts with their rights, and fails without them. Schedule it again with kmsd secret rotate"
	effectLockout  = "Nobody else can change the key's policy. Have them share the key with another administrator. " +
		"Afterward, it takes kmsd key reset-agreement and kmsd key reset-policy"
	effectMemberRotation = "The built-in rotation acts with a member's rights, and fails if those come only from the team. " +
		"Schedule it again with kmsd secret rotate"
	effectOwned = "It owns these keys, which go back to the administrators and keep their shares. " +
		"To hand them to another team, run kmsd team update TEAM --own PREFIX/ afterward"
	effectShare     = "The key's share with them ends. Share it with a successor if nobody else has that access"
	effectGrant     = "Their grants on the key stop working. Check that no program relies on them"
	effectAllow     = "The policy gives them access, which ends. Remove them from it, and name a successor if nobody else has that access"
	effectDeny      = "A Deny in the policy names them. It does not apply to a new user, application or team of the same name"
	effectCondition = "A condition or an exception in the policy names them. Check who has access without them, or could have it under their name"
	effectSession   = "A policy or a grant names one of their role sessions, and now applies only to whoever takes that session name. Name a successor"
	effectAddress   = "The policy names their address, and so its next holder too. For a team, run kmsd team update TEAM --remove-group ADDRESS"
)

// An examiner finds a person in the policies of an account's resources.
type examiner struct {
	*departure
	account string
	effects map[[32]byte][]string // by the hash of a policy
	named   map[[32]byte]bool     // the results of mayBeNamedIn
	aliasOf func(keyARN string) string
}

func newExaminer(d *departure) *examiner {
	return &examiner{
		departure: d, account: d.r.Principal.Account, effects: map[[32]byte][]string{}, named: map[[32]byte]bool{}, aliasOf: d.aliasFinder(),
	}
}

// mayBeNamedIn rules out most policies without parsing them. It leaves all for a person, who can have many names and
// spellings, and those with a backslash, which may escape a name's letters.
func (x *examiner) mayBeNamedIn(hash [32]byte) bool {
	if x.identity == nil {
		return true
	}
	named, known := x.named[hash]
	if !known {
		text, _ := x.r.View.PolicyText(hash)
		named = slices.ContainsFunc(append(x.ids(), path.Base(x.identity.arn), `\`), func(name string) bool { return strings.Contains(text, name) })
		x.named[hash] = named
	}
	return named
}

// policyEffects returns what the report says of a stored policy.
func (x *examiner) policyEffects(hash [32]byte) []string {
	effects, known := x.effects[hash]
	if known {
		return effects
	}
	text, _ := x.r.View.PolicyText(hash)
	if x.onlyReferences {
		effects = x.references(policytext.Statements(text))
	} else {
		effects = x.statementEffects(policytext.Statements(text))
	}
	x.effects[hash] = effects
	return effects
}

// statementEffects returns the ways in which statements name the person. For an identity, it returns only those
// in a Deny or an exception.
func (x *examiner) statementEffects(statements []policytext.Statement) (effects []string) {
	for _, s := range statements {
		for element, values := range s.Sets {
			switch {
			case s.Denies() && !isException(element) && slices.ContainsFunc(values, x.leaves):
				effects = append(effects, effectDeny)
			case x.identity != nil && !s.Denies() && !isException(element): // its own access is meant to end
			case slices.ContainsFunc(values, x.isSession):
				effects = append(effects, effectSession)
			case x.testsClaim(element, "email") && slices.ContainsFunc(values, x.isAddress):
				effects = append(effects, effectAddress)
			case !slices.ContainsFunc(values, x.isPerson(element)):
			case element != policytext.Principals:
				effects = append(effects, effectCondition)
			case keyshare.IsShare(s):
				effects = append(effects, effectShare)
			default:
				effects = append(effects, effectAllow)
			}
		}
	}
	slices.Sort(effects)
	return slices.Compact(effects)
}

// isException reports whether an element of a statement is NotPrincipal, or a condition such as StringNotEquals.
func isException(element string) bool {
	operator, _, _ := strings.Cut(strings.TrimPrefix(element, "Condition "), " ")
	return strings.Contains(strings.ToLower(operator), "not")
}

func (x *examiner) isSession(value string) bool { return slices.Contains(x.at.Names.Sessions, value) }

func (x *examiner) isAddress(value string) bool {
	return slices.Contains(x.at.Names.Emails, search.EmailValue(value))
}

// testsClaim reports whether an element of a statement is a condition on a claim of the person's issuer.
func (x *examiner) testsClaim(element, claim string) bool {
	conditionKey := element[strings.LastIndexByte(element, ' ')+1:]
	provider, isClaim := strings.CutSuffix(conditionKey, ":"+claim)
	if !isClaim || x.who.Issuer == nil {
		return false
	}
	return provider == "saml" || strings.EqualFold(search.IssuerValue(provider), search.IssuerValue(*x.who.Issuer))
}

// isPerson returns a test for the values of one element of a statement. Wildcards name nobody.
func (x *examiner) isPerson(element string) func(value string) bool {
	if len(x.ids()) == 0 {
		isSubject := x.testsClaim(element, "sub")
		return func(value string) bool { return isSubject && value == *x.who.Subject }
	}
	name := x.at.Names.UserARN
	if x.identity != nil {
		name = x.identity.arn
	}
	hasName := name != ""
	if strings.HasSuffix(element, " aws:username") {
		name = path.Base(name)
	}
	return func(value string) bool { return x.leaves(value) || (hasName && value == name) }
}

func (x *examiner) keyPolicyEffects(key *fsm.Key) []string {
	effects := x.policyEffects(key.PolicyHash)
	switch {
	case !x.isOnlyAdministrator(key):
		return slices.Clone(effects)
	case slices.Contains(effects, effectDeny):
		return []string{effectLockout, effectDeny}
	}
	return []string{effectLockout}
}

// ids returns the unique IDs that end with the deletion. A subject has none.
func (x *examiner) ids() []string {
	switch {
	case x.identity != nil && x.identity.group != "":
		return []string{x.identity.id, x.identity.group}
	case x.identity != nil:
		return []string{x.identity.id}
	case x.who.User != nil:
		return []string{*x.who.User}
	}
	return nil
}

func (x *examiner) hasID(id string) bool { return slices.Contains(x.ids(), id) }

// leaves reports whether a principal in a stored policy ends with the deletion.
func (x *examiner) leaves(principal string) bool {
	id, _, _ := strings.Cut(principal, ":") // a role's sessions end with it
	return x.hasID(strings.TrimSuffix(id, "*"))
}

// isOnlyAdministrator reports whether a key's policy allows kms:PutKeyPolicy to no other principal that exists.
// A lockout through conditions is left to effectCondition.
func (x *examiner) isOnlyAdministrator(key *fsm.Key) bool {
	text, _ := x.r.View.PolicyText(key.PolicyHash)
	if !slices.ContainsFunc(x.ids(), func(id string) bool { return strings.Contains(text, id) }) {
		return false
	}
	policy, err := iam.Parse(text, iam.KeyPolicy)
	if err != nil {
		return false
	}
	isOther := func(principal string) bool { return !x.leaves(principal) && x.exists(principal) }
	administers := false
	for i, s := range policytext.Statements(text) {
		if s.Denies() || len(policy.CoveredActions(i, key.ARN(), []string{"kms:PutKeyPolicy"})) == 0 {
			continue
		}
		principals := keyshare.Admitted(s)
		if len(principals) == 0 || slices.ContainsFunc(principals, isOther) {
			return false
		}
		administers = administers || slices.ContainsFunc(principals, x.leaves)
	}
	return administers
}

// exists reports whether a principal or a group in a stored policy has not been deleted.
func (x *examiner) exists(name string) bool {
	if strings.HasPrefix(name, "AGPA") {
		_, exists := x.r.View.Identity(name)
		return exists
	}
	return service.KnownPrincipal(x.r.View, name)
}
