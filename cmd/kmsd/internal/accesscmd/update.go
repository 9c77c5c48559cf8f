package accesscmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

type updateCmd struct {
	Name string `arg:"" help:"The application."`
	RightsFlags
	NoRightsFlag
	RemovalFlags
	TrustFlags
	RemoveBranch bool   `help:"Stop requiring the branch that was given with --environment."`
	Team         string `xor:"team" placeholder:"NAME" help:"Hand the application to a team, or move it to another. The members can then rotate and revoke its access keys, and so gain its rights."`
	RemoveTeam   string `xor:"team" placeholder:"NAME" help:"Take the application back from its team. Its access keys keep working."`
	DryRun       bool   `help:"Print the new policy, and change nothing."`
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
	if err := c.confirmTrust(a); err != nil {
		return err
	}
	return a.updateAndShow(ctx, func(ctx context.Context) error { return c.update(ctx, a) }, func() error { return a.show(ctx, c.JSON) })
}

// confirmTrust asks on a terminal before the role stops requiring an environment or a branch. It runs before
// the lock, which would expire while it waits.
func (c *updateCmd) confirmTrust(a *identity) error {
	t, _ := c.newTrust(a) // update reports the error
	if dropped := c.dropped(a, t); dropped != "" && a.session.std.Attended() {
		return c.Ask(a.session.std, "This drops "+dropped+". To keep it, pass "+allGitHubFlags+".")
	}
	return nil
}

const allGitHubFlags = "--github, --environment and --branch"

// dropped returns the environment or branch that a new trust policy stops requiring, unless --remove-branch asks for
// that.
func (c *updateCmd) dropped(a *identity, t *trust) string {
	old := a.trust()
	if old != nil && c.RemoveBranch {
		old.Ref = ""
	}
	return old.drops(t)
}

// updateAndShow runs an update under the lock, and then shows the result.
func (a *identity) updateAndShow(ctx context.Context, update change, show func() error) error {
	if err := a.withLock(ctx, update); err != nil {
		return a.session.withProgress(err)
	}
	return a.showUpdated(ctx, show)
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
	if r.empty() && !r.generates(p.text) && !c.NoRights {
		return cli.Usagef("no rights would remain: pass --no-rights, or use %s", safetext.NewCommand("kmsd app delete", c.Name))
	}
	if dropped := c.dropped(a, t); dropped != "" { // earlier releases accept this change, so scripts may rely on it
		a.session.note("Warning: this drops %s. To keep it, repeat the command with %s.", dropped, allGitHubFlags)
	}
	if c.DryRun {
		return a.session.printPolicies(r, t, c.JSON)
	}
	if t != nil {
		if err := c.putTrust(ctx, a, t); err != nil {
			return err
		}
	}
	err = a.putPolicy(ctx, p, r.policy())
	if err != nil && !denied(err) {
		return fmt.Errorf("%w\nRepeat the command to change the rights", err)
	}
	return err
}

func (c *updateCmd) keepsTrust() bool { return c.TrustFlags == (TrustFlags{}) && !c.RemoveBranch }

// newTrust returns the tokens that the role admits after the update, or nil if no flag changes them.
func (c *updateCmd) newTrust(a *identity) (*trust, error) {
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
func (c *updateCmd) changeTrust(old trust) (*trust, error) {
	if c.RemoveBranch {
		old.Ref = ""
	}
	t, err := c.trust(old)
	if err != nil {
		return nil, err
	}
	if t == nil {
		t = &old
	}
	switch {
	case c.RemoveBranch && t.branch() != "":
		return nil, cli.Usagef("the role would still require %s: --remove-branch needs an environment, and no --branch", t.branch())
	case old.Ref != "" && t.branch() == "":
		return nil, cli.Usagef("the role would no longer require the branch %s: keep it with %s, or pass --remove-branch", old.Ref, allGitHubFlags)
	}
	return t, nil
}

func (c *updateCmd) putTrust(ctx context.Context, a *identity, t *trust) error {
	var err error
	old := a.trust()
	if t.provider() == old.provider() && c.IssuerCA == "" {
		err = c.prepareProvider(ctx, a.session, t) // a slow issuer must not delay a revocation
	} else {
		_, err = c.probeAndPrepareProvider(ctx, a.session, t)
	}
	if err != nil {
		return err
	}
	if err := a.putTrustPolicy(ctx, t.policy(a.session.account)); err != nil {
		return err
	}
	c.describe(a.session, t)
	a.session.note("Existing sessions of the role last until they expire.")
	if old.Subject != t.Subject || old.provider() != t.provider() {
		a.session.note("To end those of the former subject now: %s", a.session.subjectCommand("block", match{Issuer: old.Issuer, Subject: old.Subject}))
	}
	return nil
}

func (a *identity) putTrustPolicy(ctx context.Context, d document) error {
	if err := a.callWithName(ctx, "iam:UpdateAssumeRolePolicy", input{"PolicyDocument": d.String()}, nil); err != nil {
		return err
	}
	return a.verifyUnlocked(ctx, "the trust policy", func() (bool, error) { return d.equals(unescape(a.AssumeRolePolicyDocument)), nil })
}

// newRights applies the flags to the rights of a stored policy.
func (a *identity) newRights(ctx context.Context, p *storedPolicy, add *RightsFlags, remove *RemovalFlags) (rights, error) {
	r, generated := rightsOf(p.text)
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
