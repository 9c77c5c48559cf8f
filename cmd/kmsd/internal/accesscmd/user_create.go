package accesscmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type userCreate struct {
	Name string `arg:"" help:"The name of the person's IAM user."`
	MemberFlags
	NoRightsFlag
	Invite bool `help:"Print an invitation instead of a permanent access key. It works once, within seven days, and the person can then replace their own key."`
	DryRun bool `help:"Print the policies that the user would have, and change nothing."`
	cli.Format
	target.KmsdOnly
}

func (c *userCreate) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() && !c.NoRights {
		return cli.Usagef("name the user's rights, with --team, --admin or --auditor, or pass --no-rights")
	}
	s, err := people.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	a, err := s.find(ctx, c.Name)
	if err != nil {
		return err
	}
	wanted, err := c.resolve(ctx, s)
	if err != nil {
		return err
	}
	s.warnOfAdministrator(ctx, c.Name, wanted)
	c.warnOfRequiredClaims(ctx, s, c.Name)
	if c.Invite && c.Admin {
		s.note("Warning: whoever intercepts the invitation is an administrator, and accepting it ends nothing that they have created.")
	}
	if c.DryRun {
		return s.printUserPolicies(ctx, wanted)
	}
	if a == nil {
		a, err = c.create(ctx, s, wanted)
	}
	if err == nil {
		err = a.withLock(ctx, func(ctx context.Context) error { return c.complete(ctx, a, wanted) })
	}
	return s.withProgress(err)
}

// maxTeams is IAM's limit on the groups of a user.
const maxTeams = 10

// create creates the IAM user, unless IAM would later refuse one of the teams.
func (c *userCreate) create(ctx context.Context, s *session, wanted []string) (*identity, error) {
	count := 0
	for _, arn := range wanted {
		if isGroup(arn) {
			count++
		}
	}
	if count > maxTeams {
		err := fmt.Errorf("a user can be in at most %d teams, not %d: name fewer, or create a team with the rights of several", maxTeams, count)
		return nil, &cli.ExitError{Code: cli.ExitRefused, Err: err}
	}
	return s.callForIdentity(ctx, "Create", user, c.Name, s.pathAndTag(c.Name))
}

// complete gives a new user their rights, and an access key or invitation. It refuses a user who already has an access
// key, because that may be another person of the same name.
func (c *userCreate) complete(ctx context.Context, a *identity, wanted []string) error {
	held, err := a.additions(ctx)
	if err != nil {
		return a.session.errIncomplete(c.Name, err)
	}
	if c.Invite {
		held = without(held, []string{inlinePolicy + personPolicyName})
	}
	if len(without(held, wanted)) > 0 || (!c.Invite && a.invitationState() != "") {
		return a.session.errOtherSettings(c.Name)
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
