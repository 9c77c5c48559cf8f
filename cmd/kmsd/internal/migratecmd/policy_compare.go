package migratecmd

import (
	"context"
	"maps"
	"slices"
)

// A comparison has a policy of each side, in which both name an application or person by the same ARN.
type comparison struct {
	from, to policy
	// unreplaced has the users and roles that the target's policy still names, although a copy would not.
	unreplaced []replacement
}

// compare replaces users and roles on both sides, because on the way back the source has the applications. It needs
// no permission for IAM unless the target's policy is outdated.
func (k *keyPlan) compare(ctx context.Context, from, to policy) (c comparison) {
	fromNamed, toNamed := from.principals(), to.principals()
	forward := successorsIn(fromNamed, toNamed)
	for p, found := range k.findAll(ctx, fromNamed) {
		forward[p.arn] = found.arn
		if found.arn != p.arn && slices.Contains(toNamed, p) {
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

// hasDeny reports whether the target's policy has the source's statement number i. A Deny of a single sign-on role or
// a session must be rewritten by hand, so any Deny of the same actions counts that the source does not have.
func (c comparison) hasDeny(i int) bool {
	deny := c.from.statements[i]
	needsHand := slices.ContainsFunc(deny.mentions(), func(m mention) bool {
		p, ok := m.principal()
		return ok && m.restricts && p.isSignOnOrSession()
	})
	return slices.ContainsFunc(c.to.statements, func(other statement) bool {
		sameActions := slices.Equal(other["Action"], deny["Action"]) && slices.Equal(other["NotAction"], deny["NotAction"])
		isRewritten := needsHand && other.denies() && sameActions && !slices.ContainsFunc(c.from.statements, other.equal)
		return other.equal(deny) || isRewritten
	})
}

// lacksDeny reports whether the target's policies lack a Deny of the source that they could have.
func (k *keyPlan) lacksDeny(ctx context.Context, arn string, from policy, to ...policy) bool {
	var comparisons []comparison
	for _, p := range to {
		comparisons = append(comparisons, k.compare(ctx, from, p))
	}
	for i, s := range from.statements {
		hasIt := func(c comparison) bool { return c.hasDeny(i) }
		alone := policy{statements: []statement{s}}
		if s.restrictsUse() && !slices.ContainsFunc(comparisons, hasIt) && k.checkPortable(ctx, arn, alone) == nil {
			return true
		}
	}
	return false
}
