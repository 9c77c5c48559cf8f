package accesscmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

type updateCmd struct {
	Name string `arg:"" help:"The application."`
	RightsFlags
	NoRightsFlag
	RemovalFlags
	TrustFlags
	RemoveBranch      bool   `help:"Stop requiring a branch, when the role gets a subject without one. For an environment, use --any-branch."`
	RemoveEnvironment bool   `help:"Stop requiring an environment, and with it the environment's protection rules. It needs the role's new subject, such as --github with --branch."`
	Team              string `xor:"team" placeholder:"NAME" help:"Hand the application to a team, or move it to another. The members can then rotate and revoke its access keys, and so gain its rights."`
	RemoveTeam        string `xor:"team" placeholder:"NAME" help:"Take the application back from its team. Its access keys keep working."`
	DryRun            bool   `help:"Print the new policy, and change nothing."`
	cli.Confirmation
	cli.Format
	target.KmsdOnly
}

func (c *updateCmd) Run(ctx context.Context, std *cli.Streams) error {
	keepsRights := c.empty() && c.removesNothing() && c.keepsTrust()
	keepsTeam := c.Team == "" && c.RemoveTeam == ""
	if keepsRights && keepsTeam {
		return cli.Usagef("name a change, such as --secret NAME or --remove-key KEY")
	}
	if !keepsRights && !keepsTeam {
		return cli.Usagef("--team and --remove-team take no other change: use two commands")
	}
	a, err := apps.open(ctx, std, &c.KmsdOnly, c.Name)
	switch {
	case err != nil:
		return err
	case c.Team != "":
		return c.handOver(ctx, a)
	case c.RemoveTeam != "":
		return c.takeBack(ctx, a)
	}
	if team := a.runningTeam(ctx); team != "" && !c.empty() {
		a.session.note("%s is run by team %s, whose members can use every right that it gets.", a.name(), team)
	}
	if c.DryRun {
		return c.update(ctx, a)
	}
	a.acceptsAnyBranch = c.AnyBranch
	return a.updateAndShow(ctx, func(ctx context.Context) error { return c.update(ctx, a) }, func() error { return a.show(ctx, c.JSON) })
}

// updateAndShow runs an update under the lock, and then shows the result. It fails if that shows access to a
// removed key.
func (a *identity) updateAndShow(ctx context.Context, update change, show func() error) error {
	if err := a.withLock(ctx, update); err != nil {
		return a.session.withProgress(err)
	}
	if err := a.showUpdated(ctx, show); err != nil {
		return err
	}
	if keys := sortedSet(a.session.stillUsableKeys); len(keys) > 0 {
		return fmt.Errorf("the %s is updated, but access to %s remains by other means: end it as the warnings say, unless it should stay",
			a.session.noun, cell(keys))
	}
	return nil
}

func (a *identity) showUpdated(ctx context.Context, show func() error) error {
	err := a.reload(ctx)
	if err == nil {
		err = show()
	}
	if err != nil {
		return a.session.withProgress(fmt.Errorf("the %s was updated, but cannot be shown: %w", a.session.noun, err))
	}
	return nil
}

func (c *updateCmd) update(ctx context.Context, a *identity) error {
	t, err := c.newTrust(a)
	if err != nil {
		return err
	}
	p, err := a.session.loadUnsharedPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	r, err := a.newRights(ctx, p, &c.RightsFlags, &c.RemovalFlags)
	if err != nil {
		return err
	}
	if r.Empty() && !r.Generates(p.text) && !c.NoRights {
		return cli.Usagef("no rights would remain: pass --no-rights, or use %s", safetext.NewCommand("kmsd app delete", c.Name))
	}
	if c.DryRun {
		c.noteUnchecked(a.session)
		return cmp.Or(a.session.printPolicies(r, t, c.JSON), c.checkProvider(ctx, a.session, t))
	}
	if t != nil {
		if err := c.putTrust(ctx, a, t); err != nil {
			return err
		}
	}
	err = a.putPolicy(ctx, p, r.Policy())
	if err != nil && !denied(err) {
		return fmt.Errorf("%w\nRepeat the command to change the rights", err)
	}
	return err
}

func (c *updateCmd) keepsTrust() bool {
	return c.TrustFlags == (TrustFlags{}) && !c.RemoveBranch && !c.RemoveEnvironment
}

// newTrust returns the tokens that the role admits after the update, or nil if no flag changes them.
func (c *updateCmd) newTrust(a *identity) (*rights.Trust, error) {
	switch old := a.trust(); {
	case c.keepsTrust():
		return nil, nil
	case a.kind == user:
		return nil, cli.Usagef("%s has an access key and cannot become a role: make another application with kmsd app create", c.Name)
	case old == nil:
		return nil, a.session.errEdited("the trust policy of " + a.Arn)
	case a.lockRefused && !c.namesWholeTrust():
		return nil, fmt.Errorf("without the lock, keeping a part of the trust policy could undo another command's revocation. "+
			"Nothing was changed. Name the subject, the issuer and the audience, which are now %q, %q and %q", old.Subject, old.Issuer, old.Audience)
	default:
		return c.changeTrust(*old)
	}
}

// changeTrust applies the flags to the tokens that a role admits. A new subject does not inherit the old branch, which
// may be stale without the lock.
func (c *updateCmd) changeTrust(old rights.Trust) (*rights.Trust, error) {
	t, err := c.trust(old)
	if err != nil {
		return nil, err
	}
	if t == nil {
		t = &old
	}
	return t, c.checkDropped(old, *t)
}

// checkDropped refuses a change that stops requiring a branch or an environment, unless a flag asks for that.
func (c *updateCmd) checkDropped(old, next rights.Trust) error {
	switch {
	case c.RemoveBranch && next.Branch() != "":
		return cli.Usagef("the role would still require %s: --remove-branch needs a subject without a branch. To admit every branch of an environment, pass --any-branch", next.Branch())
	case c.RemoveEnvironment && next.Environment() != "":
		return cli.Usagef("the role would still require the environment %s: --remove-environment needs --github with --branch, and no --environment",
			next.Environment())
	case old.Branch() != "" && next.Branch() == "" && !c.RemoveBranch && !c.AnyBranch:
		return cli.Usagef("the role would no longer require the branch %s: keep it with --github and --branch, or pass --remove-branch", old.Branch())
	case old.Environment() != "" && next.Environment() == "" && !c.RemoveEnvironment:
		return cli.Usagef("the role would no longer require the environment %s with its protection rules: keep it with %s, or pass --remove-environment",
			old.Environment(), allGitHubFlags)
	}
	return nil
}

func (c *updateCmd) putTrust(ctx context.Context, a *identity, t *rights.Trust) error {
	var err error
	old := a.trust()
	if t.Provider() == old.Provider() && c.IssuerCA == "" {
		err = c.prepareProvider(ctx, a.session, t) // a slow issuer must not delay a revocation
	} else {
		_, err = c.probeAndPrepareProvider(ctx, a.session, t)
	}
	if err != nil {
		return err
	}
	if err := a.putTrustPolicy(ctx, t.Policy(a.session.account)); err != nil {
		return err
	}
	c.describe(a.session, t)
	a.session.note("Existing sessions of the role last until they expire.")
	if old.Subject != t.Subject || old.Provider() != t.Provider() {
		a.session.note("To end those of the former subject now: %s", a.session.subjectCommand("block", match{Issuer: old.Issuer, Subject: old.Subject}))
	}
	return nil
}

func (a *identity) putTrustPolicy(ctx context.Context, d rights.Document) error {
	if err := a.callWithName(ctx, "iam:UpdateAssumeRolePolicy", input{"PolicyDocument": d.String()}, nil); err != nil {
		return err
	}
	return a.verifyUnlocked(ctx, "the trust policy", func() (bool, error) { return d.Equals(unescape(a.AssumeRolePolicyDocument)), nil })
}

// newRights applies the flags to the rights of a stored policy.
func (a *identity) newRights(ctx context.Context, p *storedPolicy, add *RightsFlags, remove *RemovalFlags) (rights.Set, error) {
	r, generated := rights.Of(p.text)
	switch {
	case !p.attached:
		return r, a.errLacksPolicy()
	case !generated:
		return r, a.session.errEdited(p.arn)
	}
	if err := remove.removeFrom(ctx, a.session, &r); err != nil {
		return r, err
	}
	if err := add.addTo(ctx, a.session, &r); err != nil {
		return r, err
	}
	for _, removed := range remove.RemoveParameterPath {
		for _, path := range r.Paths {
			if isWithin(a.session.pathARN(removed), path) {
				return r, cli.Usagef("%s would stay readable through %s: remove that path, and add the narrower ones", removed, path)
			}
		}
	}
	return r, nil
}
