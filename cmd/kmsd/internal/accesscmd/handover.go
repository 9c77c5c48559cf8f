package accesscmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// taggedTeam returns the team that the tag of an application or its policy names. That team may have been deleted.
func (e *entity) taggedTeam() ownership.TeamRef {
	return ownership.TeamOf(e.Tags, func(t storedTag) (string, string) { return t.Key, t.Value })
}

// runByTag returns the tag that hands an application to a team.
func runByTag(team *identity) input { return tag(ownership.RunByTag, team.teamRef().TagValue()) }

// runningTeam returns the name of the team that runs an application, or "" if there is none. If the caller may not read
// the team, it assumes that the team still exists.
func (a *identity) runningTeam(ctx context.Context) string {
	tagged := a.taggedTeam()
	if a.kind != user || tagged.Team == "" {
		return ""
	}
	if a.session.isDenied(ctx, "iam:GetRole", "arn:aws:iam::"+a.session.account+":role"+teams.path+teams.prefix+tagged.Team) {
		return tagged.Team
	}
	team, err := a.session.forFamily(teams).callForIdentity(ctx, "Get", role, tagged.Team, input{})
	if missing(err) || (err == nil && team.RoleId != tagged.RoleID) {
		return ""
	}
	return tagged.Team
}

// handOver gives an application to the team of --team. It first shows what the team gains, and asks.
func (c *updateCmd) handOver(ctx context.Context, a *identity) error {
	shown, err := a.policyToHandOver(ctx)
	if err != nil {
		return err
	}
	team, err := a.session.findTeamToRun(ctx, c.Team)
	if err != nil {
		return err
	}
	former := a.runningTeam(ctx)
	userID := a.UserId
	if err := a.describeHandOver(ctx, shown, team); err != nil {
		return err
	}
	question := "This hands " + a.name() + " to the team " + team.name() + "."
	isMoved := former != "" && former != team.name()
	if isMoved {
		question += " The team " + former + " loses it."
	}
	if c.DryRun {
		a.session.note("%s This is a dry run, so nothing is changed.", question)
		return a.session.std.JSON(map[string]rights.Document{"runPolicy": rights.RunPolicy(a.session.account, team.teamRef())})
	}
	if err := c.Ask(a.session.std, question); err != nil {
		return err
	}
	if err := a.session.attachRunPolicy(ctx, team); err != nil {
		return a.session.withProgress(err)
	}
	update := func(ctx context.Context) error {
		p, err := a.policyToHandOver(ctx)
		if err != nil {
			return err
		}
		if p.text != shown.text || a.UserId != userID {
			return fmt.Errorf("another command has changed the rights of %s meanwhile, so it was not handed over", a.name())
		}
		if a.formerTeam(p, team) != "" {
			if _, err := a.leaveTeam(ctx, p); err != nil {
				return err
			}
		}
		return a.tagForTeam(ctx, team)
	}
	return a.updateAndShow(ctx, update, func() error {
		if isMoved {
			a.noteKeysRemain(ctx, former)
		}
		return a.show(ctx, c.JSON)
	})
}

var errRoleForTeam = cli.Usagef("a team cannot run a role, which has no access key: leave out --team")

// policyToHandOver returns the policy of an application that is about to be given to a team. It refuses an application
// with rights that kmsd app did not give, because it could not show them.
func (a *identity) policyToHandOver(ctx context.Context) (*storedPolicy, error) {
	if a.kind == role {
		return nil, errRoleForTeam
	}
	p, err := a.session.loadUnsharedPolicy(ctx, a.name(), a)
	if err != nil {
		return nil, err
	}
	additions, err := a.additions(ctx)
	switch _, generated := rights.Of(p.text); {
	case err != nil:
		return nil, err
	case !p.attached:
		return nil, a.errLacksPolicy()
	case !generated:
		return nil, fmt.Errorf("%s was edited by other means, so the team could gain any right: create another application for it", p.arn)
	case len(additions) > 0:
		return nil, fmt.Errorf("the team could gain any right: first remove from %s what kmsd app did not add: %s", a.Arn, cell(additions))
	}
	return p, nil
}

// describeHandOver lists what a team gains with an application.
func (a *identity) describeHandOver(ctx context.Context, p *storedPolicy, team *identity) error {
	a.session.note("Looking for the shares and roles of %s. That takes a while if it has made many calls.", a.name())
	pages, err := a.session.reportPages(ctx, reportOn(match{User: a.UserId, ARN: a.Arn}))
	d := departure{Read: &cli.ValuesRead{}}
	d.merge(pages)
	var naming []string
	for _, dependent := range d.Dependents {
		naming = append(naming, dependent.ARN)
	}
	r, _ := rights.Of(p.text)
	var t table
	t.addRights(r)
	t.add("Named by", sortedSet(naming)...)
	a.session.std.ShowNames(ctx, a.session.Client, t, 1)
	a.session.note("Members of %s can create access keys for %s, and so gain these rights and all later ones:", team.name(), a.name())
	if len(t) == 0 {
		t.add("Rights", "none yet")
	}
	if err := a.session.std.ErrTable(t...); err != nil {
		return err
	}
	if len(naming) > 0 {
		a.session.note(`"Named by" is a key, value or role whose shares, grants or policy name the application. Check what each allows.`)
	}
	if err != nil {
		a.session.note("Warning: the team also gains the application's shares and roles, which could not be listed: %s", firstLine(err))
	}
	for _, sentence := range d.NotChecked {
		a.session.note("%s", sentence)
	}
	a.session.note("The list lacks what other accounts allow it, and policies that match it by a wildcard or a tag.")
	return nil
}

// tagForTeam hands an application to a team by tagging its policy and its user. The user comes last, because that tag
// gives the access.
func (a *identity) tagForTeam(ctx context.Context, team *identity) error {
	if err := a.tagPolicy(ctx, team); err != nil {
		return err
	}
	if err := a.callWithName(ctx, "iam:TagUser", input{"Tags": []input{runByTag(team)}}, nil); err != nil {
		return err
	}
	a.session.changes = append(a.session.changes, "handed the application to the team")
	return nil
}

func (a *identity) tagPolicy(ctx context.Context, team *identity) error {
	return a.session.Call(ctx, "iam:TagPolicy", input{"PolicyArn": a.session.policyARN(a.name()), "Tags": []input{runByTag(team)}}, nil)
}

// takeBack takes an application from the team of --remove-team. It takes no lock, because the team could hold it.
func (c *updateCmd) takeBack(ctx context.Context, a *identity) error {
	team := a.taggedTeam().Team
	switch {
	case team == "" || a.kind == role:
		a.session.nothingToRemove("the team " + c.RemoveTeam)
	case !strings.EqualFold(team, c.RemoveTeam):
		return cli.Usagef("--remove-team %s: %s is run by the team %s, so nothing was changed", c.RemoveTeam, a.name(), team)
	case c.DryRun:
		a.session.note("This would take %s from the team %s.", a.name(), team)
	default:
		if err := a.untagUser(ctx); err != nil {
			return err
		}
		a.noteKeysRemain(ctx, team)
	}
	if !c.DryRun {
		if err := a.finishTakeBack(ctx); err != nil {
			return a.session.withProgress(fmt.Errorf("%w\nThe team can still read the application's policy. Repeat the command", err))
		}
	}
	return a.showUpdated(ctx, func() error { return a.show(ctx, c.JSON) })
}

// finishTakeBack also completes an earlier command that was interrupted after untagUser.
func (a *identity) finishTakeBack(ctx context.Context) error {
	p, err := a.session.readPolicy(ctx, a.session.policyARN(a.name()), nil)
	if err == nil && a.formerTeam(p, nil) != "" { // a still has the tags from before untagUser
		_, err = a.finishLeaving(ctx, p)
	}
	return err
}

// untagUser ends a team's access to the application's access keys.
func (a *identity) untagUser(ctx context.Context) error {
	if err := a.callWithName(ctx, "iam:UntagUser", input{"TagKeys": []string{ownership.RunByTag}}, nil); err != nil {
		return err
	}
	a.session.changes = append(a.session.changes, "took the application from the team")
	return nil
}

func (a *identity) untagPolicy(ctx context.Context) error {
	return a.session.Call(ctx, "iam:UntagPolicy", input{"PolicyArn": a.session.policyARN(a.name()), "TagKeys": []string{ownership.RunByTag}}, nil)
}

func (a *identity) noteKeysRemain(ctx context.Context, team string) {
	a.session.note("Warning: the team %s no longer runs %s, but the access keys that its members know still work.", team, a.name())
	a.session.noteKnownKeys(a.asTeamApp(ctx, ""))
}
