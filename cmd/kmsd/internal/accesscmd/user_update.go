package accesscmd

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userUpdate struct {
	Name string `arg:"" help:"The user."`
	MemberFlags
	RemoveTeam    []string `sep:"none" placeholder:"NAME" help:"A team that the user leaves."`
	RemoveAdmin   bool     `xor:"admin" help:"Undo --admin."`
	RemoveAuditor bool     `xor:"auditor" help:"Undo --auditor."`
	DryRun        bool     `help:"Print the policies that the user would have, and change nothing."`
	cli.Format
	target.KmsdOnly
}

// Run changes a user's teams and rights. It needs no lock, because each right is added or removed by a call of its own.
func (c *userUpdate) Run(ctx context.Context, std *cli.Streams) error {
	removal := MemberFlags{Team: c.RemoveTeam, Admin: c.RemoveAdmin, Auditor: c.RemoveAuditor}
	if c.empty() && removal.empty() {
		return cli.Usagef("name a change, such as --team NAME or --remove-admin")
	}
	a, err := people.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	added, err := c.resolve(ctx, a.session)
	if err != nil {
		return err
	}
	removed, err := removal.resolve(ctx, a.session)
	if err != nil {
		return err
	}
	held, err := a.additions(ctx)
	if err != nil {
		return err
	}
	next := sortedSet(append(without(held, removed), added...))
	switch {
	case len(without(added, removed)) < len(added):
		return cli.Usagef("--team and --remove-team name the same team")
	case c.Auditor && slices.Contains(next, adminPolicy):
		return cli.Usagef("%s would stay an administrator, who can read values: add --remove-admin", c.Name)
	case c.RemoveAdmin && a.Arn == a.session.callerARN:
		return cli.Usagef("you cannot remove your own --admin: ask another administrator")
	}
	if err := checkTeamCount(next, "add --remove-team"); err != nil {
		return err
	}
	for _, arn := range without(removed, held) {
		a.session.nothingToRemove(arn)
	}
	a.session.warnOfAdministrator(ctx, a.name(), added)
	c.warnOfRequiredClaims(ctx, a.session, a.name())
	if c.DryRun {
		return a.session.printUserPolicies(ctx, next)
	}
	if err := a.changeRights(ctx, without(held, next), without(next, held)); err != nil {
		return a.session.withProgress(err)
	}
	a.session.noteSurvivingAccess(without(held, next))
	a.session.warnOfKnownKeys(ctx, formerMembers, teamsNamed(c.RemoveTeam))
	if c.RemoveAdmin || c.Auditor {
		a.warnIfStillAdministrator(ctx, next)
	}
	return a.session.withProgress(a.showUser(ctx, c.JSON))
}

// changeRights removes and adds a user's groups and policies, in that order, so that a failure leaves no right that
// should go. For the caller's own user it adds first, because that may need the old rights.
func (a *identity) changeRights(ctx context.Context, removed, added []string) error {
	if a.Arn == a.session.callerARN {
		if err := a.give(ctx, added); err != nil {
			return err
		}
		return a.takeAway(ctx, removed)
	}
	if err := a.takeAway(ctx, removed); err != nil {
		return err
	}
	return a.give(ctx, added)
}

// warnIfStillAdministrator names the groups and managed policies through which the user is still an administrator.
func (a *identity) warnIfStillAdministrator(ctx context.Context, additions []string) {
	for _, arn := range additions {
		if !strings.HasPrefix(arn, inlinePolicy) && a.session.routeToEveryRight(ctx, a.name(), arn) != "" {
			a.session.note("Warning: %s is still an administrator through %s. For a team, pass --remove-team.", a.name(), arn)
		}
	}
}
