package accesscmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/apis/ownership"
)

// runner returns what the tag of an application or its policy names.
func (e *entity) runner() ownership.Runner {
	return ownership.RunnerOf(e.Tags, func(t storedTag) (string, string) { return t.Key, t.Value })
}

func runByTag(team *identity) input { return tag(ownership.RunByTag, team.asRunner().TagValue()) }

// team returns the name of the team that runs an application, or "". It trusts the tag unless it sees that
// the team was deleted.
func (a *identity) team(ctx context.Context) string {
	r := a.runner()
	if a.kind != user || r.Team == "" {
		return ""
	}
	if a.isDenied(ctx, "iam:GetRole", "arn:aws:iam::"+a.account+":role"+teams.path+teams.prefix+r.Team) {
		return r.Team
	}
	team, err := a.about(teams).principal(ctx, "Get", role, r.Team, input{})
	if missing(err) || (err == nil && team.RoleId != r.RoleID) {
		return ""
	}
	return r.Team
}

// handOver is kmsd app update --team.
func (c *updateCmd) handOver(ctx context.Context, a *identity) error {
	asked, err := a.policyToHandOver(ctx)
	if err != nil {
		return err
	}
	team, err := a.openRunner(ctx, c.Team)
	if err != nil {
		return err
	}
	former := a.team(ctx)
	userID := a.UserId
	if err := a.describeHandOver(ctx, asked, team); err != nil {
		return err
	}
	question := "This hands " + a.name() + " to the team " + team.name() + "."
	isMoved := former != "" && former != team.name()
	if isMoved {
		question += " The team " + former + " loses it."
	}
	if c.DryRun {
		a.note("%s This is a dry run, so nothing is changed.", question)
		return a.std.JSON(map[string]document{"runPolicy": runPolicy(a.account, team.asRunner())})
	}
	if err := c.Ask(a.std, question); err != nil {
		return err
	}
	if err := a.letRun(ctx, team); err != nil {
		return a.withProgress(err)
	}
	update := func(ctx context.Context) error {
		p, err := a.policyToHandOver(ctx)
		if err != nil {
			return err
		}
		if p.text != asked.text || a.UserId != userID {
			return fmt.Errorf("another command has changed the rights of %s meanwhile, so it was not handed over", a.name())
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

// policyToHandOver refuses an application whose rights cannot be listed.
func (a *identity) policyToHandOver(ctx context.Context) (*storedPolicy, error) {
	if a.kind == role {
		return nil, errRoleForTeam
	}
	p, err := a.loadOwnPolicy(ctx, a.name(), a)
	if err != nil {
		return nil, err
	}
	additions, err := a.additions(ctx)
	switch _, generated := rightsOf(p.text); {
	case err != nil:
		return nil, err
	case !p.attached:
		return nil, a.lacksPolicy()
	case !generated:
		return nil, fmt.Errorf("%s was edited by other means, so the team could gain any right: create another application for it", p.arn)
	case len(additions) > 0:
		return nil, fmt.Errorf("the team could gain any right: first remove from %s what kmsd app did not add: %s", a.Arn, cell(additions))
	}
	return p, nil
}

// describeHandOver lists what a team gains with an application.
func (a *identity) describeHandOver(ctx context.Context, p *storedPolicy, team *identity) error {
	a.note("Looking for the shares and roles of %s. That takes a while if it has made many calls.", a.name())
	pages, err := a.reportPages(ctx, reportOn(match{User: a.UserId, ARN: a.Arn}))
	d := departure{Read: &cli.ValuesRead{}}
	d.merge(pages)
	var naming []string
	for _, dependent := range d.Dependents {
		naming = append(naming, dependent.ARN)
	}
	r, _ := rightsOf(p.text)
	var t table
	t.addRights(r)
	t.add("Named by", sortedSet(naming)...)
	a.std.ShowNames(ctx, a.Client, t, 1)
	a.note("Every member of %s can create an access key for %s, and so gains these rights and all later ones:", team.name(), a.name())
	if len(t) == 0 {
		t.add("Rights", "none yet")
	}
	if err := a.std.ErrTable(t...); err != nil {
		return err
	}
	if len(naming) > 0 {
		a.note(`"Named by" is a key, value or role whose shares, grants or policy name the application. Check what each allows.`)
	}
	if err != nil {
		a.note("Warning: the team also gains the application's shares and roles, which could not be listed: %s", firstLine(err))
	}
	for _, sentence := range d.NotChecked {
		a.note("%s", sentence)
	}
	a.note("The list lacks what other accounts allow it, and policies that match it by a wildcard or a tag.")
	return nil
}

// tagForTeam tags the user last, because that gives the access.
func (a *identity) tagForTeam(ctx context.Context, team *identity) error {
	if err := a.tagPolicy(ctx, team); err != nil {
		return err
	}
	if err := a.call(ctx, "iam:TagUser", input{"Tags": []input{runByTag(team)}}, nil); err != nil {
		return err
	}
	a.done = append(a.done, "handed the application to the team")
	return nil
}

func (a *identity) tagPolicy(ctx context.Context, team *identity) error {
	return a.Call(ctx, "iam:TagPolicy", input{"PolicyArn": a.policyARN(a.name()), "Tags": []input{runByTag(team)}}, nil)
}

// takeBack is kmsd app update --remove-team. It takes no lock, because the team could hold it.
func (c *updateCmd) takeBack(ctx context.Context, a *identity) error {
	team := a.runner().Team
	switch {
	case team == "" || a.kind == role:
		a.nothingToRemove("the team " + c.RemoveTeam)
	case !strings.EqualFold(team, c.RemoveTeam):
		return cli.Usagef("--remove-team %s: %s is run by the team %s, so nothing was changed", c.RemoveTeam, a.name(), team)
	case c.DryRun:
		a.note("This would take %s from the team %s.", a.name(), team)
	default:
		if err := a.untagUser(ctx); err != nil {
			return err
		}
		a.noteKeysRemain(ctx, team)
	}
	if !c.DryRun {
		if err := a.untagPolicy(ctx); err != nil && !missing(err) {
			return a.withProgress(fmt.Errorf("%w\nThe team can still read the application's policy. Repeat the command", err))
		}
	}
	return a.showUpdated(ctx, func() error { return a.show(ctx, c.JSON) })
}

// untagUser ends a team's access to the application's access keys.
func (a *identity) untagUser(ctx context.Context) error {
	if err := a.call(ctx, "iam:UntagUser", input{"TagKeys": []string{ownership.RunByTag}}, nil); err != nil {
		return err
	}
	a.done = append(a.done, "took the application from the team")
	return nil
}

func (a *identity) untagPolicy(ctx context.Context) error {
	return a.Call(ctx, "iam:UntagPolicy", input{"PolicyArn": a.policyARN(a.name()), "TagKeys": []string{ownership.RunByTag}}, nil)
}

func (a *identity) noteKeysRemain(ctx context.Context, team string) {
	a.note("Warning: the team %s no longer runs %s, but the access keys that its members know still work.", team, a.name())
	a.noteKnownKeys(a.asTeamApp(ctx, ""))
}
