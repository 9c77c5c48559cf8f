package accesscmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

type rotateCmd struct {
	Name string `arg:"" help:"The application."`
	EnvFileFlag
	RotationFlags
}

// RotationFlags choose a step of replacing an access key.
type RotationFlags struct {
	Finish bool `xor:"step" help:"Delete the old access key, once the new one is in use."`
	Cancel bool `xor:"step" help:"Delete the new access key and keep the old one, for example if you lost the new one."`
	cli.Confirmation
	cli.Format
	target.KmsdOnly

	envFile *string // only applications have the flag
}

func (c *rotateCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.EnvFile != nil && (c.Finish || c.Cancel) {
		return cli.Usagef("--finish and --cancel create no access key, so they write no file: leave out --env-file")
	}
	c.envFile = c.EnvFile
	return c.rotate(ctx, std, apps, c.Name)
}

func (c *RotationFlags) rotate(ctx context.Context, std *cli.Streams, f *family, name string) error {
	a, err := f.open(ctx, std, &c.KmsdOnly, name)
	switch {
	case err != nil:
		return err
	case a.kind == role:
		return fmt.Errorf("%s is a role, which has no access key to rotate\nIf a token or a session has leaked: %s", a.name(), a.command("revoke"))
	case c.Finish || c.Cancel:
		return a.session.withProgress(c.endRotation(ctx, a))
	}
	return a.session.withProgress(a.withLock(ctx, func(ctx context.Context) error { return c.startRotation(ctx, a) }))
}

// startRotation issues a second access key, or the first if the user has none.
func (c *RotationFlags) startRotation(ctx context.Context, a *identity) error {
	file, err := a.session.openEnvFile(ctx, c.envFile, a.name(), user, a.formerKeys()...)
	if err != nil {
		return err
	}
	defer file.close()
	if err := a.cancelInvitation(ctx); err != nil {
		return err
	}
	keys, err := a.deleteAbandonedKeys(ctx)
	if err != nil {
		return err
	}
	if len(keys) > 1 {
		return fmt.Errorf("%s already has two access keys. If the new one is in use, run %s, "+
			"and otherwise --cancel. To replace both, rotate again after that%s",
			a.name(), a.command("rotate").Trusted("--finish"), a.theftAdvice())
	}
	var old string
	if len(keys) == 1 {
		old = keys[0].ID
	}
	if err := a.issueKey(ctx, old, output{json: c.JSON, file: file}); err != nil {
		return fmt.Errorf("%w\nThe old access key is unchanged. Repeat the command", err)
	}
	if old != "" {
		a.session.note("The old access key %s still works.", old)
		a.session.note("Once the new one is in use, run: %s", a.command("rotate").Trusted("--finish"))
	}
	return nil
}

// endRotation deletes the old access key for --finish, or the new one for --cancel. It refuses unless the other key
// works.
func (c *RotationFlags) endRotation(ctx context.Context, a *identity) error {
	keys, err := a.accessKeys(ctx)
	if err != nil {
		return err
	}
	if len(keys) < 2 {
		return c.alreadyEnded(a, keys)
	}
	if keys[0].Abandoned || keys[1].Old {
		slices.Reverse(keys)
	}
	drop, keep := keys[0], keys[1]
	switch {
	case keep.Abandoned && c.Finish:
		return fmt.Errorf("the new access key is not usable: repeat %s first", a.command("rotate"))
	case !keep.Abandoned && (!drop.Old || keep.ID != a.tag(newKeyTag)):
		return fmt.Errorf("the access keys %s and %s are not from one rotation: delete one with aws iam delete-access-key%s", drop, keep, a.theftAdvice())
	case c.Cancel:
		drop, keep = keep, drop
	}
	if !keep.active() {
		return fmt.Errorf("only the access key %s would remain, so nothing was deleted: see %s", keep, a.command("show"))
	}
	if own, _ := a.session.Credentials(ctx); own.AccessKeyID == drop.ID {
		return cli.Usagef("this command uses the access key %s, which it would delete: switch to %s first, for example with kmsd login", drop.ID, keep.ID)
	}
	if err := c.Ask(a.session.std, fmt.Sprintf("This deletes the access key %s.\nIt keeps the access key %s.", drop, keep)); err != nil {
		return err
	}
	return a.withLock(ctx, func(ctx context.Context) error { return a.deleteOneKey(ctx, drop, keep) })
}

// alreadyEnded answers --finish or --cancel for a user with fewer than two access keys. --finish fails unless the
// remaining key is the new one.
func (c *RotationFlags) alreadyEnded(a *identity, keys []accessKey) error {
	hasNewKey := a.tag(issuingTag) == "" && len(keys) == 1 && keys[0].ID == a.tag(newKeyTag)
	if c.Finish && !hasNewKey {
		return fmt.Errorf("%s has no new access key: run %s first%s", a.name(), a.command("rotate"), a.theftAdvice())
	}
	a.session.note("No rotation of %s is in progress, so no access key was deleted.", a.name())
	return nil
}

// deleteOneKey deletes the access key drop, under the lock. It first checks that both keys are still as they were at
// the confirmation.
func (a *identity) deleteOneKey(ctx context.Context, drop, keep accessKey) error {
	keys, err := a.accessKeys(ctx)
	if err != nil {
		return err
	}
	for _, seen := range []accessKey{drop, keep} {
		unchanged := func(k accessKey) bool {
			return k.ID == seen.ID && k.Status == seen.Status && k.Abandoned == seen.Abandoned
		}
		if !slices.ContainsFunc(keys, unchanged) {
			return fmt.Errorf("another command has changed the access key %s, so nothing was deleted: see %s", seen.ID, a.command("show"))
		}
	}
	if err := a.deactivateAndDelete(ctx, drop, keep); err != nil {
		return err
	}
	if err := a.requireActiveKey(ctx, keep.ID); err != nil {
		return err
	}
	a.session.note("Deleted the access key %s.", drop.ID)
	return nil
}

// deactivateAndDelete deactivates the access key drop, and deletes it if keep is still active. If a --finish and a
// --cancel run at once without the lock, at least one thus notices the other and undoes its own step.
func (a *identity) deactivateAndDelete(ctx context.Context, drop, keep accessKey) error {
	err := a.setKeyStatus(ctx, drop.ID, "Inactive")
	if denied(err) { // that must not prevent a revocation
		return a.deleteKey(ctx, drop.ID)
	}
	if err == nil {
		err = a.requireActiveKey(ctx, keep.ID)
	}
	if err == nil {
		err = a.deleteKey(ctx, drop.ID)
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if undoErr := a.setKeyStatus(ctx, drop.ID, drop.Status); undoErr == nil {
		a.session.changes = append(a.session.changes, "deactivated the access key "+drop.ID+" for a moment")
	} else if !missing(undoErr) {
		a.session.changes = append(a.session.changes, "possibly deactivated the access key "+drop.ID)
	}
	return err
}

func (a *identity) requireActiveKey(ctx context.Context, id string) error {
	active, err := a.hasActiveKey(ctx, id)
	if err == nil && !active {
		return fmt.Errorf("another command has deactivated or deleted the access key %s: see %s", id, a.command("show"))
	}
	return err
}
