package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

func (c *teamCreate) runExact(ctx context.Context, s *session) error {
	a, err := c.findRole(ctx, s)
	if err != nil {
		return err
	}
	if err := c.beginExact(ctx, s, a); err != nil {
		return err
	}
	plan, err := c.plan(ctx, s)
	if err != nil {
		return err
	}
	return exactRun{
		session: s, name: c.Name, dryRun: c.DryRun, asJSON: c.JSON,
		compare: func(ctx context.Context, d *comparison, a *identity) error { return c.compareExact(ctx, d, s, a, plan) },
		create:  func(ctx context.Context) (*identity, error) { return c.ensureRole(ctx, s, plan) },
	}.run(ctx, a)
}

// compareExact orders the steps like kmsd team update: new claims, removed rights, new rights, and the groups last.
func (c *teamCreate) compareExact(ctx context.Context, d *comparison, s *session, a *identity, plan teamPlan) error {
	if a != nil {
		if _, err := a.loadGroup(ctx); err != nil {
			return err
		}
	}
	p, err := s.loadPolicy(ctx, c.Name, a)
	if err != nil {
		return err
	}
	var stays []string
	if a != nil {
		if stays, err = d.addForeignOfTeam(ctx, a, p, plan.managed); err != nil {
			return err
		}
	}
	kept := sortedSet(slices.Concat(plan.managed, stays))
	removed := without(p.otherPolicies(), kept)
	added := slices.DeleteFunc(without(plan.managed, stays), func(arn string) bool { return p.holdersOf(arn) == teamHolders })
	if err := cmp.Or(c.checkRoom(kept, p.room()), s.checkPrefixes(ctx, c.Name, added)); err != nil {
		return err
	}
	d.compare(s.managedRows(removed), s.managedRows(added))
	putSignOn, narrows, err := c.compareSignOn(ctx, d, s, a, plan.signOn)
	if err != nil {
		return err
	}
	d.then(func(ctx context.Context) (err error) {
		if a.group == nil {
			a.group, err = s.callForIdentity(ctx, "Create", group, a.name(), input{"Path": s.path})
		}
		return err
	})
	d.then(func(ctx context.Context) error { return a.detachManaged(ctx, p, kept) })
	d.compareRights(ctx, a, p, plan.rights, prefixes(plan.managed))
	d.then(func(ctx context.Context) error { return a.attachManaged(ctx, p, added) })
	d.steps = append(d.steps, putSignOn...)
	d.report(func(ctx context.Context) {
		s.noteSurvivingAccess(withoutPrefixes(removed))
		s.warnOfAdministrator(ctx, c.Name, withoutPrefixes(added))
		var gained OwnFlag
		for _, prefix := range prefixes(added) {
			gained.Own = append(gained.Own, s.ownValue(prefix))
		}
		gained.reportGains(ctx, s, false)
		if plan.signOn.AdmitsByEmail() {
			s.note("Warning: %s", teamclaims.VerificationWarning)
		}
	})
	switch {
	case a == nil || !a.includesCaller(a.members):
		return nil
	case narrows && a.includesCaller(nil): // which of the groups and claims the caller has is not known
		removed = append(p.otherPolicies(), a.Arn)
	}
	return a.checkOwnAdministration(ctx, removed)
}

// teamHolders counts a team's role and its group.
const teamHolders = 2

func (s *session) managedRows(policies []string) (t table) {
	for _, owned := range prefixes(policies) {
		t.add("Owns", s.ownValue(owned))
	}
	t.add("Policy", withoutPrefixes(policies)...)
	return t
}

// addForeignOfTeam adds what a team has got by other means. It returns the managed policies that --exact must not touch.
func (d *comparison) addForeignOfTeam(ctx context.Context, a *identity, p *storedPolicy, wanted []string) (stays []string, err error) {
	s := a.session
	additions, err := a.teamAdditions(ctx, p)
	if err != nil {
		return nil, err
	}
	d.addForeign(a, additions)
	for _, m := range a.members {
		if m.Path != people.path {
			d.add(foreign, "Member", m.Arn)
		}
	}
	for _, arn := range sortedSet(slices.Concat(p.attachments[role], p.attachments[group])) {
		prefix, isPrefix := ownership.OfPolicy(arn)
		if arn == p.arn || (!isPrefix && slices.Contains(wanted, arn)) {
			continue
		}
		stored, err := s.readPolicy(ctx, arn, p.attachments)
		if err != nil {
			return nil, err
		}
		generated := arn != p.runPolicy || rights.RunPolicy(s.account, a.teamRef()).Equals(stored.text)
		if isPrefix {
			_, generated = rights.PrefixPolicy(s.account, prefix).EditionOf(stored.text)
		}
		isKmsds := isPrefix || arn == p.runPolicy
		if isKmsds && stored.shared {
			d.add(foreign, "Also attached elsewhere", arn)
		}
		switch {
		case !generated:
			d.add(foreign, "Edited", arn)
		case isKmsds:
			continue
		// --policy attaches to both holders, and a policy that allows nothing is a block.
		case p.holdersOf(arn) < teamHolders || !strings.Contains(stored.text, `"Allow"`):
			d.add(foreign, "Also has", arn)
			s.note("To detach it: %s", a.command("update").Flag("--remove-policy", arn))
		default:
			continue
		}
		stays = append(stays, arn)
	}
	return without(stays, []string{p.runPolicy}), nil
}

// compareSignOn compares a team's groups and claims with the wanted ones. It returns the steps that must come after the
// rights, and whether someone may lose the team. a may be nil.
func (c *teamCreate) compareSignOn(ctx context.Context, d *comparison, s *session, a *identity, next *rights.TeamTrust) (last []change, narrows bool, err error) {
	var held rights.TeamTrust
	var before table
	if a != nil {
		var generated bool
		if held, generated = a.signOn(); !generated {
			d.add(foreign, "Edited", "trust policy")
			return nil, false, nil
		}
		if a.admitsUnverified() {
			before.add("Admits", "unverified email addresses")
		}
	}
	var differs bool
	if c.Issuer != "" {
		differs, err = d.compareProvider(ctx, s, &TrustFlags{AddAudience: c.AddAudience}, &rights.Trust{Issuer: c.Issuer, Audience: c.Audience})
	}
	differs = d.compare(append(before, signOnRows(held)...), signOnRows(*next)) || differs
	if err != nil || !differs {
		return nil, false, err
	}
	update := teamUpdate{GroupFlags: c.GroupFlags, RemoveGroup: without(held.Groups, next.Groups)}
	d.then(func(ctx context.Context) error { return a.requireClaimsFirst(ctx, next) })
	d.report(func(ctx context.Context) { update.warnOfFormerMembers(ctx, a) })
	last = []change{func(ctx context.Context) error { return update.putSignOn(ctx, a, *next) }}
	losses := slices.Concat(update.RemoveGroup, without(held.Audiences, next.Audiences), without(next.RequiredClaims, held.RequiredClaims))
	narrows = len(losses) > 0 || !held.SharesGroupsWith(*next) || len(before) > 0
	return last, narrows, c.checkSignOn(ctx, s, next)
}

func signOnRows(o rights.TeamTrust) (t table) {
	for _, name := range o.Groups {
		t.add("Group", name+" at https://"+o.Provider())
	}
	if len(o.Groups) > 0 {
		t.add("Groups claim", o.Claim)
		t.add("Audience", o.Audiences...)
	}
	t.add("Required claim", o.RequiredClaims...)
	return t
}
