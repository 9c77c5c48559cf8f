package accesscmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

type deleteCmd struct {
	Name string `arg:"" help:"The application."`
	cli.Confirmation
	target.KmsdOnly
}

func (c *deleteCmd) Run(ctx context.Context, std *cli.Streams) error {
	a, err := apps.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	if action := "iam:Delete" + a.kind; a.session.isDenied(ctx, action, a.Arn) {
		return &cli.ExitError{Code: cli.ExitRefused, Err: fmt.Errorf("nothing was deleted, because you may not call %s on %s: ask an administrator\n"+
			"To end only its credentials: %s", action, a.name(), safetext.NewCommand("kmsd app revoke", a.name()))}
	}
	additions, err := a.additions(ctx)
	if err != nil {
		return err
	}
	if len(additions) > 0 {
		return a.errHasAdditions(additions)
	}
	p, err := a.session.loadUnsharedPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	keys, err := a.accessKeys(ctx)
	if err != nil {
		return err
	}
	a.warnOfDependents(ctx)
	a.warnOfOwnDenies(ctx, p)
	var question strings.Builder
	question.WriteString("This deletes the application " + a.name() + ", which loses its access at once.")
	for _, k := range keys {
		question.WriteString("\nAccess key " + k.String())
	}
	if err := c.Ask(std, question.String()); err != nil {
		return err
	}
	if a.taggedTeam().Team != "" {
		_ = a.untagUser(ctx) // the team could hold the lock, but a denied tag must not prevent the deletion
	}
	if err := a.withLock(ctx, a.delete); err != nil {
		return a.errPartlyDeleted(err)
	}
	a.session.note("Deleted the application %s.", a.name())
	if t := a.trust(); t != nil {
		a.session.note("The OIDC provider %s stays registered, because other roles may use it.", t.Issuer)
	}
	return a.checkSurvivingSessions(ctx)
}

// delete deletes an application's access keys, policy and user or role. The user or role goes last, so that a repeated
// command finds what is left.
func (a *identity) delete(ctx context.Context) error {
	p, err := a.session.loadUnsharedPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	if err := a.endAllKeys(ctx, ""); err != nil {
		return err
	}
	if err := a.deletePolicy(ctx, p); err != nil {
		return err
	}
	return a.deletePrincipal(ctx)
}

func (a *identity) errHasAdditions(additions []string) error {
	holders := a.Arn
	if a.group != nil {
		holders += " and " + a.group.Arn
	}
	return fmt.Errorf("nothing was deleted: first remove from %s what %s did not add: %s", holders, a.session.command, strings.Join(additions, ", "))
}

func (a *identity) errPartlyDeleted(err error) error {
	return a.session.withProgress(fmt.Errorf("%w\nRepeat the command to finish deleting %s", err, a.name()))
}
