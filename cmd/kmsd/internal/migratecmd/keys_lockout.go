package migratecmd

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
)

const putKeyPolicy = "kms:PutKeyPolicy"

// checkLockout refuses a new key that the target's lockout check is certain to refuse, because no Allow of
// kms:PutKeyPolicy names the caller. It leaves conditions, resources, Denies and IAM policies to CreateKey.
func (k *keyPlan) checkLockout(ctx context.Context, e *entry, c keyCopy) error {
	mayAdopt := slices.ContainsFunc(c.aliases, func(name string) bool { return k.targetNames.resolve(name) != "" })
	if mayAdopt || k.mayAdminister(ctx, c.policy, e.SourceARN) {
		return nil
	}
	e.advise("Add an administrator to the policy of "+e.Source+": allow "+putKeyPolicy+" to yourself or your account. "+
		"Do that at the source, or create a key with such a policy in the target, and tag it", k.pairingCommand(e))
	return errors.New("its policy allows " + putKeyPolicy + " to neither you nor your account, so the target would reject it")
}

// mayAdminister reports whether an Allow of kms:PutKeyPolicy may name the caller in the copy of a key's policy.
func (k *keyPlan) mayAdminister(ctx context.Context, p policy, keyARN string) bool {
	var administrators []string
	for _, s := range p.statements {
		if !s.allows() || !s.coversAction(putKeyPolicy) {
			continue
		}
		if s.is("Principal", "*") || s.hasNotPrincipal() {
			return true
		}
		administrators = append(administrators, s["Principal AWS"]...)
	}
	account := accountOf(keyARN)
	isAccount := func(text string) bool { return text == "*" || text == account || isRootOf(account, text) }
	if slices.ContainsFunc(administrators, isAccount) {
		return true
	}
	caller, err := k.identities.lookUpCaller(ctx)
	if err != nil {
		return true
	}
	if isRootOf(account, caller.Arn) {
		return false
	}
	self, isUserOrSession := parsePrincipal(caller.Arn)
	return !isUserOrSession || slices.ContainsFunc(administrators, func(text string) bool { return k.mayBecome(ctx, text, self) })
}

func isRootOf(account, text string) bool { return strings.HasSuffix(text, ":"+account+":root") }

// mayBecome reports whether a principal of the source may name the caller once it has been replaced.
func (k *keyPlan) mayBecome(ctx context.Context, text string, caller principal) bool {
	p, ok := parsePrincipal(text)
	switch {
	case !ok:
		return deletedIdentity.MatchString(text) // the target may know the unique ID
	case accountOf(p.arn) != accountOf(caller.arn) || !strings.EqualFold(p.name, caller.name):
		return false
	case p.isSession():
		return strings.EqualFold(p.arn, caller.arn)
	}
	others, err := k.identities.lookUp(ctx, p.name)
	found, exists := others.find(p)
	return err != nil || (exists && found.kind == caller.kind)
}

var actionWildcards = strings.NewReplacer(`\*`, ".*", `\?`, ".")

func (s statement) coversAction(action string) bool {
	matches := func(pattern string) bool {
		ok, _ := regexp.MatchString("(?i)^"+actionWildcards.Replace(regexp.QuoteMeta(pattern))+"$", action) // it is well-formed
		return ok
	}
	if excepted, hasNotAction := s["NotAction"]; hasNotAction {
		return !slices.ContainsFunc(excepted, matches)
	}
	return slices.ContainsFunc(s["Action"], matches)
}

func (s statement) hasNotPrincipal() bool {
	for path := range s {
		if strings.HasPrefix(path, "NotPrincipal") {
			return true
		}
	}
	return false
}
