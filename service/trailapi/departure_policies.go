package trailapi

import (
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/trail"
)

// These say what changes without a person, and what to do.
const (
	effectRotation = "The built-in rotation acts with their rights, and fails without them. Schedule it again with kmsd secret rotate"
	effectLockout  = "Nobody else can change the key's policy. Have them share the key with another administrator. " +
		"Afterward, only kmsd key reset-policy helps"
	effectGrant     = "Their grants on the key stop working. Check that no program relies on them"
	effectAllow     = "The policy gives them access, which ends. Remove them from it, and name a successor if nobody else has that access"
	effectDeny      = "A Deny in the policy names them. It does not apply to a new user of the same name"
	effectCondition = "A condition or an exception in the policy names them. Check who has access without them, or could have it under their name"
)

// An examiner finds a person in the policies of an account's resources.
type examiner struct {
	*departure
	account string
	effects map[[32]byte][]string // by the hash of a policy
}

func newExaminer(d *departure) *examiner {
	return &examiner{departure: d, account: d.r.Principal.Account, effects: map[[32]byte][]string{}}
}

// policyEffects returns the ways in which a stored policy names the person.
func (x *examiner) policyEffects(hash [32]byte) []string {
	effects, known := x.effects[hash]
	if known {
		return effects
	}
	text, _ := x.r.View.PolicyText(hash)
	for _, s := range policytext.Statements(text) {
		for element, values := range s.Sets {
			switch {
			case !slices.ContainsFunc(values, x.isPerson(element)):
			case element != policytext.Principals:
				effects = append(effects, effectCondition)
			case s.Denies():
				effects = append(effects, effectDeny)
			default:
				effects = append(effects, effectAllow)
			}
		}
	}
	slices.Sort(effects)
	x.effects[hash] = slices.Compact(effects)
	return x.effects[hash]
}

// isPerson returns a test for the values of one element of a statement. Wildcards name nobody.
func (x *examiner) isPerson(element string) func(value string) bool {
	conditionKey := element[strings.LastIndexByte(element, ' ')+1:]
	if x.who.User == nil {
		provider, isSubject := strings.CutSuffix(conditionKey, ":sub")
		isIssuer := provider == "saml" || strings.EqualFold(trail.IssuerValue(provider), trail.IssuerValue(*x.who.Issuer))
		return func(value string) bool { return isSubject && isIssuer && value == *x.who.Subject }
	}
	name := x.at.UserARN
	if conditionKey == "aws:username" {
		name = path.Base(name)
	}
	return func(value string) bool { return value == *x.who.User || (x.at.UserARN != "" && value == name) }
}

func (x *examiner) keyPolicyEffects(key *fsm.Key) []string {
	effects := x.policyEffects(key.PolicyHash)
	if len(effects) > 0 && x.isOnlyAdministrator(key) {
		return []string{effectLockout}
	}
	return slices.Clone(effects)
}

// isOnlyAdministrator reports whether a key's policy allows kms:PutKeyPolicy to no other principal that exists.
// A lockout through conditions is left to effectCondition.
func (x *examiner) isOnlyAdministrator(key *fsm.Key) bool {
	text, _ := x.r.View.PolicyText(key.PolicyHash)
	policy, err := iam.Parse(text, iam.KeyPolicy)
	if err != nil {
		return false
	}
	isPerson := x.isPerson(policytext.Principals)
	isOther := func(principal string) bool {
		return !isPerson(principal) && service.KnownPrincipal(x.r.View, principal)
	}
	administers := false
	for i, s := range policytext.Statements(text) {
		if s.Denies() || len(policy.CoveredActions(i, key.ARN(), []string{"kms:PutKeyPolicy"})) == 0 {
			continue
		}
		principals := s.Sets[policytext.Principals]
		if len(principals) == 0 || slices.ContainsFunc(principals, isOther) {
			return false
		}
		administers = administers || slices.ContainsFunc(principals, isPerson)
	}
	return administers
}
