package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userUpdate struct {
	Name string `arg:"" help:"The user."`
	MemberFlags
	RemoveTeam    []string `sep:"none" placeholder:"NAME" help:"A team that the user leaves."`
	RemoveAdmin   bool     `xor:"admin" help:"Undo --admin. The exit code is 1 if the user stays an administrator by other means, except through a team that --team names."`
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
	remaining := c.checkAdministration(ctx, a, next, added)
	return cmp.Or(a.session.withProgress(a.showUser(ctx, c.JSON)), remaining)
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

// checkAdministration warns of the rights through which the user is still an administrator. After --remove-admin,
// it fails unless the command has named them all.
func (c *userUpdate) checkAdministration(ctx context.Context, a *identity, held, named []string) (err error) {
	if !c.RemoveAdmin && !c.Auditor {
		return nil
	}
	for _, right := range held {
		route, failed := a.escalationThrough(ctx, right)
		if failed != nil {
			a.session.note("Warning: could not check whether %s leads to every right: %s", path.Base(right), firstLine(failed))
		} else if route != "" {
			a.session.note("Warning: %s is still an administrator through %s. For a team, pass --remove-team.", a.name(), right)
		}
		mayRemain := failed != nil || route != ""
		if mayRemain && c.RemoveAdmin && !slices.Contains(named, right) {
			err = fmt.Errorf("--admin is removed, but %s may still be an administrator: see the warnings. To accept a team, name it with --team", a.name())
		}
	}
	return err
}

// escalationThrough returns the action or policy through which a user's group or policy leads to every right, or "".
func (a *identity) escalationThrough(ctx context.Context, right string) (string, error) {
	if name, isInline := strings.CutPrefix(right, inlinePolicy); isInline {
		return a.escalationInOwnPolicy(ctx, name)
	}
	route, err := a.session.findRouteToEveryRight(ctx, a.name(), right)
	if route != "" || err != nil || !isGroup(right) {
		return route, err
	}
	return a.session.inlineEscalation(ctx, a.name(), group, right)
}

func (a *identity) escalationInOwnPolicy(ctx context.Context, name string) (string, error) {
	var out struct{ PolicyDocument string }
	if err := a.callWithName(ctx, "iam:GetUserPolicy", input{"PolicyName": name}, &out); err != nil {
		return "", err
	}
	text := unescape(out.PolicyDocument)
	if a.isPersonPolicy(text) { // it lets people replace only their own access key
		return "", nil
	}
	return a.session.escalationIn(ctx, a.name(), text)
}
