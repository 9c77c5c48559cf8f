package accesscmd

import (
	"context"
	"slices"
)

func (c *userCreate) runExact(ctx context.Context, s *session, a *identity) error {
	var future []string
	if c.DryRun {
		future = slices.DeleteFunc(sortedSet(c.Team), func(team string) bool { return !s.lacksTeam(ctx, team) })
		c.Team = without(c.Team, future)
	}
	wanted, err := c.resolve(ctx, s)
	if err != nil {
		return err
	}
	for _, team := range future {
		wanted = append(wanted, "arn:aws:iam::"+s.account+":group"+teams.path+teams.prefix+team)
	}
	return exactRun{
		session: s, name: c.Name, dryRun: c.DryRun, asJSON: c.JSON,
		compare: func(ctx context.Context, d *comparison, a *identity) error { return d.compareUser(ctx, s, a, wanted) },
		create: func(ctx context.Context) (*identity, error) {
			return s.callForIdentity(ctx, "Create", user, c.Name, s.pathAndTag(c.Name))
		},
	}.run(ctx, a)
}

// compareUser compares a user's teams and levels with the wanted groups and policies. a may be nil.
func (d *comparison) compareUser(ctx context.Context, s *session, a *identity, wanted []string) (err error) {
	var held, others []string
	if a != nil {
		if held, err = a.additions(ctx); err != nil {
			return err
		}
		others = a.userDetails(held).Additions
		held = without(held, others)
		if slices.Contains(others, inlinePolicy+personPolicyName) && a.hasPersonPolicy(ctx) {
			others = without(others, []string{inlinePolicy + personPolicyName})
		}
		d.addForeign(a, others)
	}
	removed, added := without(held, wanted), without(wanted, held)
	if a != nil && a.Arn == s.callerARN {
		if err := a.checkOwnAdministration(ctx, removed); err != nil {
			return err
		}
	}
	before, after := (&identity{session: s}).userDetails(removed), (&identity{session: s}).userDetails(added)
	d.add(toRemove, "Rights", before.levels()...)
	d.add(toRemove, "Team", before.Teams...)
	d.add(toAdd, "Rights", after.levels()...)
	d.add(toAdd, "Team", after.Teams...)
	d.then(func(ctx context.Context) error { return a.changeRights(ctx, removed, added) })
	d.report(func(ctx context.Context) {
		s.warnOfAdministrator(ctx, a.name(), added)
		MemberFlags{Team: after.Teams}.warnOfRequiredClaims(ctx, s, a.name())
		s.noteSurvivingAccess(removed)
		s.warnOfKnownKeys(ctx, formerMembers, teamsNamed(before.Teams))
	})
	return checkTeamCount(slices.Concat(wanted, others), "name fewer")
}
