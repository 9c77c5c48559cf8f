package accesscmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

type teamDelete struct {
	Name string `arg:"" help:"The team."`
	cli.Confirmation
	target.KmsdOnly
}

func (c *teamDelete) Run(ctx context.Context, std *cli.Streams) error {
	a, err := teams.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	p, members, err := a.loadTeam(ctx)
	if err != nil {
		return err
	}
	additions, err := a.teamAdditions(ctx, p)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.Path != people.path {
			additions = append(additions, "the member "+m.Arn)
		}
	}
	if len(additions) > 0 {
		return a.errHasAdditions(additions)
	}
	hasPolicies := len(withoutPrefixes(p.otherPolicies())) > 0
	if a.includesCaller(members) && hasPolicies {
		return errOwnTeam(c.Name)
	}
	a.warnOfDependents(ctx)
	a.warnOfOwnDenies(ctx, p)
	own, _ := a.signOn()
	question := "This deletes the team " + a.name() + ". Its members lose its rights at once."
	if len(members) > 0 {
		question += "\nUsers: " + cell(userNames(members))
	}
	if len(own.Groups) > 0 {
		question += "\nGroups: " + safetext.Line(cell(own.Groups))
	}
	if err := c.Ask(std, question); err != nil {
		return err
	}
	if p.runsApplications() {
		defer a.session.warnOfKnownKeys(ctx, formerMembers, a.isTeam) // also after a failure, because a repeated command may not find that policy
	}
	if err := a.withLock(ctx, a.deleteTeam); err != nil {
		return a.errPartlyDeleted(err)
	}
	a.session.note("Deleted the team %s.", a.name())
	a.session.noteSurvivingAccess(withoutPrefixes(p.otherPolicies()))
	return nil
}

// deleteTeam deletes a team's policies, group and role. The rights go first and the role last, so that a repeated
// command finds what is left.
func (a *identity) deleteTeam(ctx context.Context) error {
	p, members, err := a.loadTeam(ctx)
	if err != nil {
		return err
	}
	if err := a.detachManaged(ctx, p, nil); err != nil {
		return err
	}
	if err := a.detach(ctx, p, p.runPolicy); err != nil {
		return err
	}
	a.deleteIfUnused(ctx, p.runPolicy)
	if err := a.deletePolicy(ctx, p); err != nil {
		return err
	}
	for _, m := range members {
		if err := a.group.callWithName(ctx, "iam:RemoveUserFromGroup", input{"UserName": m.UserName}, nil); err != nil {
			return err
		}
	}
	if a.group != nil {
		if err := a.group.deletePrincipal(ctx); err != nil {
			return err
		}
	}
	return a.deletePrincipal(ctx)
}
