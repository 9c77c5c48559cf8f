package migratecmd

import (
	"context"
	"maps"
	"slices"
)

// A comparison has a policy of each side, in which both name an application or person by the same ARN.
type comparison struct {
	from, to policy
	// unreplaced has the replacements that a new copy would get, and that the target's policy lacks.
	unreplaced []replacement
}

// compare replaces users and roles on both sides, because on the way back the source has the applications. It needs
// no permission for IAM unless the target's policy is outdated.
func (k *keyPlan) compare(ctx context.Context, from, to policy) (c comparison) {
	fromNamed, toNamed := from.principals(), to.principals()
	forward := successorsIn(fromNamed, toNamed)
	for p, found := range k.findAll(ctx, fromNamed) {
		forward[p.arn] = found.arn
		isOutdated := slices.Contains(toNamed, p) || !slices.Contains(toNamed, found.principal)
		if found.arn != p.arn && isOutdated {
			c.unreplaced = append(c.unreplaced, replacement{Source: p.arn, Target: found.arn})
		}
	}
	slices.SortFunc(c.unreplaced, bySource)
	c.from = from.replace(withoutMerges(forward, fromNamed))
	c.to = to.replace(withoutMerges(successorsIn(toNamed, fromNamed), toNamed))
	return c
}

// findAll returns what a copied policy would name for each user and role, as far as the target tells.
func (k *keyPlan) findAll(ctx context.Context, named []principal) map[principal]identity {
	if k.target.client.Target().IsAWS() { // it has no applications
		return nil
	}
	all := map[principal]identity{}
	for _, p := range named {
		others, _ := k.identities.lookUp(ctx, p.name)
		if found, exists := others.find(p); exists && !p.isSession() {
			all[p] = found
		}
	}
	return all
}

// successorsIn maps the ARNs of users and roles to the applications and people that another policy has for them.
func successorsIn(named, candidates []principal) map[string]string {
	arns := map[string]string{}
	for _, p := range named {
		successor, found := p.successor(candidates)
		if found && !p.isApplication() && !p.isPerson() {
			arns[p.arn] = successor.arn
		}
	}
	return arns
}

// withoutMerges removes the replacements that would give two of a policy's principals one ARN.
func withoutMerges(arns map[string]string, named []principal) map[string]string {
	uses := map[string]int{}
	for _, p := range named {
		if arns[p.arn] == "" {
			uses[p.arn]++
		} else {
			uses[arns[p.arn]]++
		}
	}
	maps.DeleteFunc(arns, func(_, successor string) bool { return uses[successor] > 1 })
	return arns
}

// forgiveExemptions updates the unreplaced principals that the target's policy does not restrict. An outdated
// exemption only makes its Deny stricter.
func (c *comparison) forgiveExemptions() {
	arns := arnsOf(c.unreplaced)
	for _, u := range c.to.uses() {
		if u.isRestricted {
			delete(arns, u.text)
		}
	}
	c.to = c.to.replace(arns)
}

// findStatements reports for each of the source's statements whether the target's policy has it: as it is, for more
// principals, or rewritten by hand. A rewritten statement stands for only one.
func (c comparison) findStatements() (found []bool) {
	added := slices.DeleteFunc(slices.Clone(c.to.statements), func(s statement) bool { return slices.ContainsFunc(c.from.statements, s.equal) })
	for _, s := range c.from.statements {
		hasIt := slices.ContainsFunc(c.to.statements, s.isCoveredBy)
		i := slices.IndexFunc(added, func(other statement) bool { return mayBeRewritten(s, other) })
		if !hasIt && i >= 0 {
			added = slices.Delete(added, i, i+1)
			hasIt = true
		}
		found = append(found, hasIt)
	}
	return found
}

// isCoveredBy reports whether another statement is equal to a Deny, except that it may name more principals to deny.
func (s statement) isCoveredBy(other statement) bool {
	for path, values := range s {
		otherValues, exists := other[path]
		namesPrincipals, isNegated := classifyPath(path)
		namesMore := namesPrincipals && !isNegated && containsAll(otherValues, values)
		if !exists || !(namesMore || slices.Equal(values, otherValues)) {
			return false
		}
	}
	return len(s) == len(other)
}

// mayBeRewritten reports whether two statements deny the same actions, and may differ only because one of them names
// a single sign-on role or a session. Someone must choose another name for that.
func mayBeRewritten(a, b statement) bool {
	sameActions := slices.Equal(a["Action"], b["Action"]) && slices.Equal(a["NotAction"], b["NotAction"])
	if !a.denies() || !b.denies() || !sameActions {
		return false
	}
	original, rewritten := a.restricted(), b.restricted()
	if !slices.ContainsFunc(original, principal.isSignOnOrSession) { // on the way back
		original, rewritten = rewritten, original
	}
	others := slices.DeleteFunc(slices.Clone(original), principal.isSignOnOrSession)
	return len(others) < len(original) && containsAll(rewritten, others)
}

// lacksDeny reports whether the target's policies lack a Deny of the source that they could have.
func (k *keyPlan) lacksDeny(ctx context.Context, arn string, from policy, to ...policy) bool {
	var foundIn [][]bool
	for _, p := range to {
		c := k.compare(ctx, from, p)
		c.forgiveExemptions()
		foundIn = append(foundIn, c.findStatements())
	}
	for i, s := range from.statements {
		hasIt := func(found []bool) bool { return found[i] }
		alone := policy{statements: []statement{s}}
		// A pair that was made by hand may have a Deny on key/* with another Resource.
		namesKeys := alone.findAny(":key/") != ""
		if s.restrictsUse() && !namesKeys && !slices.ContainsFunc(foundIn, hasIt) && k.checkPortable(ctx, arn, alone) == nil {
			return true
		}
	}
	return false
}
