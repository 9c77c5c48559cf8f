package accesscmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

type userDelete struct {
	Name   string `arg:"" help:"The user. For a person who uses single sign-on, see kmsd user block."`
	DryRun bool   `help:"Print the report on the user, and change nothing."`
	cli.Confirmation
	cli.Format
	target.KmsdOnly
}

// deleteAttempts limits how often a deletion starts again because the user has just got a key or a right.
const deleteAttempts = 3

// Run deletes a user, and prints the report on them. It takes no lock, because the person who leaves could hold it.
func (c *userDelete) Run(ctx context.Context, std *cli.Streams) error {
	s, err := people.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	a, err := s.find(ctx, c.Name)
	switch {
	case err != nil:
		return err
	case a == nil:
		found, _ := s.findPerson(ctx, admin.FindPersonRequest{Name: c.Name}) // it is only a hint
		s.listCandidates(c.Name, found, s.endCommand)
		return fmt.Errorf("there is no user %s: see kmsd user list, or for single sign-on, kmsd user block", c.Name)
	case a.Arn == s.callerARN:
		return cli.Usagef("you cannot delete your own user: ask another administrator")
	case c.DryRun:
		s.note("This would delete the user %s.", a.name())
		return a.departure(ctx).preview(ctx, c.JSON)
	}
	if !c.Yes { // otherwise the report is soon enough
		a.warnOfDependents(ctx)
	}
	question := "This deletes " + a.name() + " with their access keys, memberships and inline policies, and ends their sessions.\n" +
		"To see first what would stop working, use --dry-run."
	if err := c.Ask(std, question); err != nil {
		return err
	}
	for range deleteAttempts {
		err = a.deleteUser(ctx)
		if kmsclient.Code(err) != "DeleteConflict" {
			break
		}
	}
	if err != nil {
		s.warnOfKeysKnownTo(ctx, a.name(), a.teamsWithLeft(ctx, false)) // a repeated command may no longer see the teams
		return a.errPartlyDeleted(fmt.Errorf("%w\nThe user's role sessions work until the user is deleted", err))
	}
	s.note("Deleted the user %s (%s).", a.name(), a.UserId)
	s.note("Their access keys and sessions are refused, except any named below.")
	d := a.departure(ctx)
	d.teams = a.teamsWithLeft(ctx, true)
	defer a.noteInvitation()
	return d.finish(ctx, c.JSON)
}

// noteInvitation says how to create a deleted user again. It also names the former policies that kmsd user cannot give,
// because one may have been a Deny.
func (a *identity) noteInvitation() {
	had := a.userDetails(without(sortedSet(a.lostRights), []string{inlinePolicy + personPolicyName}))
	a.session.note("If their credential was stolen, act on the report, and check the rights in this command.")
	a.session.note("To invite them again: %s", had.withRights(safetext.NewCommand("kmsd user create", a.name())).Trusted("--invite"))
	if a.Boundary != "" {
		had.Additions = append(had.Additions, "the permissions boundary "+a.Boundary)
	}
	if len(had.Additions) > 0 {
		a.session.note("Before you send that invitation, add again whichever of these limited them: %s.", cell(had.Additions))
	}
}

// withRights adds the flags for the user's rights to kmsd user create.
func (d *userDetails) withRights(create safetext.Command) safetext.Command {
	for _, team := range d.Teams {
		create = create.Flag("--team", team)
	}
	switch {
	case d.Admin:
		return create.Trusted("--admin")
	case d.Auditor:
		return create.Trusted("--auditor")
	case len(d.Teams) == 0:
		return create.Trusted("--no-rights")
	}
	return create
}

func (a *identity) departure(ctx context.Context) *departure {
	d := a.session.newDeparture(ctx, match{User: a.UserId, ARN: a.Arn})
	d.findOthers(ctx, admin.FindPersonRequest{Name: a.UserName})
	return d
}

// deleteUser deletes a person's access keys, rights and user. That includes rights given by other means, because IAM
// deletes no user that has any.
func (a *identity) deleteUser(ctx context.Context) error {
	if err := a.endAllKeys(ctx, ""); err != nil && !errors.Is(err, errKeysReturn) { // without rights, the user creates no more
		return err
	}
	held, err := a.additions(ctx)
	if err != nil {
		return err
	}
	if others := without(a.userDetails(held).Additions, []string{inlinePolicy + personPolicyName}); len(others) > 0 {
		a.session.note("The user also loses: %s.", cell(others))
	}
	a.lostRights = append(a.lostRights, held...)
	if err := a.takeAway(ctx, held); err != nil {
		return err
	}
	return a.deletePrincipal(ctx)
}
