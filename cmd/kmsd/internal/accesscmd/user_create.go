package accesscmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userCreate struct {
	Name string `arg:"" help:"The name of the person's IAM user."`
	MemberFlags
	NoRightsFlag
	ExactFlag
	Invite bool `help:"Print an invitation instead of a permanent access key. It works once, within seven days, and the person can then replace their own key."`
	DryRun bool `help:"Print the policies that the user would have, and change nothing."`
	cli.Format
	target.KmsdOnly
}

func (c *userCreate) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() && !c.NoRights {
		return cli.Usagef("name the user's rights, with --team, --admin or --auditor, or pass --no-rights")
	}
	if c.Exact && c.Invite {
		return cli.Usagef("--exact issues no invitation: leave out --invite, and pass it to kmsd user rotate")
	}
	s, err := people.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	a, err := s.find(ctx, c.Name)
	if err != nil {
		return err
	}
	if c.Exact {
		return c.runExact(ctx, s, a)
	}
	wanted, err := c.resolve(ctx, s)
	if err != nil {
		return err
	}
	if err := checkTeamCount(wanted, "name fewer"); err != nil {
		return err
	}
	s.warnOfAdministrator(ctx, c.Name, wanted)
	c.warnOfRequiredClaims(ctx, s, c.Name)
	if c.Invite && c.Admin {
		s.note("Warning: whoever intercepts the invitation is an administrator, and accepting it ends nothing that they have created.")
	}
	if c.DryRun {
		return cmp.Or(s.printUserPolicies(ctx, wanted), c.preview(ctx, a, wanted))
	}
	if a == nil {
		a, err = s.callForIdentity(ctx, "Create", user, c.Name, s.pathAndTag(c.Name))
	}
	if err == nil {
		err = a.withLock(ctx, func(ctx context.Context) error { return c.complete(ctx, a, wanted) })
	}
	return s.withProgress(err)
}

// maxTeams is IAM's limit on the groups of a user.
const maxTeams = 10

// checkTeamCount refuses rights among which IAM would later refuse a team.
func checkTeamCount(wanted []string, advice string) error {
	count := 0
	for _, arn := range wanted {
		if isGroup(arn) {
			count++
		}
	}
	if count > maxTeams {
		err := fmt.Errorf("a user can be in at most %d teams, not %d: %s, or create a team with the rights of several", maxTeams, count, advice)
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return nil
}

// preview fails in a dry run where complete would. a is nil if the user does not exist.
func (c *userCreate) preview(ctx context.Context, a *identity, wanted []string) error {
	if a == nil {
		return nil
	}
	if _, err := c.compare(ctx, a, wanted); err != nil {
		return err
	}
	return a.checkNoKey(ctx)
}

// compare returns the rights that the user has, and fails if they exist with other settings.
func (c *userCreate) compare(ctx context.Context, a *identity, wanted []string) (held []string, err error) {
	held, err = a.additions(ctx)
	if err != nil {
		return nil, a.session.errIncomplete(c.Name, err)
	}
	if c.Invite {
		held = without(held, []string{inlinePolicy + personPolicyName})
	}
	if len(without(held, wanted)) > 0 || (!c.Invite && a.invitationState() != "") {
		return nil, a.session.errOtherSettings(c.Name)
	}
	return held, nil
}

// complete gives a new user their rights, and an access key or invitation. It refuses a user who already has an access
// key, because that may be another person of the same name.
func (c *userCreate) complete(ctx context.Context, a *identity, wanted []string) error {
	held, err := c.compare(ctx, a, wanted)
	if err != nil {
		return err
	}
	if err := a.requireNoKey(ctx); err != nil {
		return err
	}
	if err := a.give(ctx, without(wanted, held)); err != nil {
		return a.session.errIncomplete(c.Name, err)
	}
	if !c.Invite {
		return a.issueFirstKey(ctx, output{json: c.JSON})
	}
	if err := a.invite(ctx, c.JSON); err != nil {
		return a.session.errIncomplete(c.Name, err)
	}
	return nil
}
