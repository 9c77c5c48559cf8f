package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

type createCmd struct {
	Name string `arg:"" help:"The name of the application, and of its IAM user or role."`
	RightsFlags
	NoRightsFlag
	TrustFlags
	EnvFileFlag
	ExactFlag
	Team   string `placeholder:"NAME" help:"Hand the application to a team, and create no access key. The members get one with kmsd app rotate, and so gain its rights."`
	DryRun bool   `help:"Print the policy, and change nothing."`
	cli.Format
	target.KmsdOnly

	team *identity // nil without --team
}

func (c *createCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.empty() && !c.NoRights {
		return cli.Usagef("name what the application may use, for example with --key, --secret or --parameter-path, or pass --no-rights")
	}
	s, err := apps.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	t, err := c.trust(rights.Trust{Audience: s.defaultAudience()})
	if err != nil {
		return err
	}
	if c.Exact {
		return c.runExact(ctx, s, t)
	}
	if err := c.findTeam(ctx, s, t); err != nil {
		return err
	}
	r := rights.None()
	if err := c.addTo(ctx, s, &r); err != nil {
		return err
	}
	if c.DryRun {
		return cmp.Or(s.printPolicies(r, t, c.JSON), c.preview(ctx, s, r, t))
	}
	return s.withProgress(c.create(ctx, s, r, t))
}

// findTeam looks up the team of --team, and refuses the flags that do not go with it.
func (c *createCmd) findTeam(ctx context.Context, s *session, t *rights.Trust) (err error) {
	switch {
	case c.Team == "":
		return nil
	case t != nil:
		return errRoleForTeam
	case c.EnvFile != nil:
		return cli.Usagef("--team creates no access key: leave out --env-file, and let a member pass it to kmsd app rotate")
	}
	c.team, err = s.findTeamToRun(ctx, c.Team)
	return referToAdministrator(err)
}

// referToAdministrator adds to a denial that only administrators create applications. Other errors stay as they are.
func referToAdministrator(err error) error {
	if denied(err) {
		return fmt.Errorf("%w\nAn administrator creates applications, and can hand them to your team with --team", err)
	}
	return err
}

// prepare makes the checks that need no change. It returns the application if that exists, and the open env file.
func (c *createCmd) prepare(ctx context.Context, s *session, r rights.Set, t *rights.Trust) (*identity, *envFile, error) {
	kind := user
	if t != nil {
		kind = role
	}
	file, err := s.openEnvFile(ctx, c.EnvFile, c.Name, kind)
	if err != nil {
		return nil, nil, err
	}
	a, err := s.find(ctx, c.Name)
	err = referToAdministrator(err)
	if err == nil {
		_, err = c.compare(ctx, s, a, r, t)
	}
	if err != nil {
		file.close()
		return nil, nil, err
	}
	return a, file, nil
}

// preview fails in a dry run where create would.
func (c *createCmd) preview(ctx context.Context, s *session, r rights.Set, t *rights.Trust) error {
	a, file, err := c.prepare(ctx, s, r, t)
	if err != nil {
		return err
	}
	file.close()
	if a != nil && t == nil && c.team == nil {
		return a.checkNoKey(ctx)
	}
	return c.checkProvider(ctx, s, t)
}

// create makes whatever is missing of the provider, the principal, its policy and its access key.
func (c *createCmd) create(ctx context.Context, s *session, r rights.Set, t *rights.Trust) error {
	a, file, err := c.prepare(ctx, s, r, t)
	if err != nil {
		return err
	}
	defer file.close()
	issuerWarnings, err := c.probeAndPrepareProvider(ctx, s, t)
	if err != nil {
		return err
	}
	if a == nil {
		a, err = c.createPrincipal(ctx, s, t)
		if err != nil {
			return err
		}
	}
	err = a.withLock(ctx, func(ctx context.Context) error {
		p, err := c.compare(ctx, s, a, r, t)
		if err != nil {
			return err
		}
		return c.complete(ctx, a, p, r)
	})
	if err == nil && c.team != nil {
		err = s.attachRunPolicy(ctx, c.team)
	}
	if err != nil {
		return s.errIncomplete(c.Name, err)
	}
	if c.team != nil {
		s.note("Created the application %s. It is run by team %s, whose members can use all its rights.", a.name(), c.team.name())
		defer s.note("To get an access key, a member runs: %s", a.command("rotate").Flag("--env-file", a.name()+".env"))
	}
	o := output{json: c.JSON, file: file, warnings: a.check(ctx, r)} // this can take longer than a lock lasts
	if t != nil {
		c.describe(s, t)
		o.warnings = slices.Concat(issuerWarnings, o.warnings)
		return o.deliver(a, roleVariables(a.Arn, t))
	}
	if c.team != nil {
		return o.print(a, nil)
	}
	return a.withLock(ctx, func(ctx context.Context) error { return a.firstKey(ctx, o) })
}

// complete stores the application's policy, and tags it for the team of --team. It first removes the tag from a policy
// that a deleted application has left.
func (c *createCmd) complete(ctx context.Context, a *identity, p *storedPolicy, r rights.Set) error {
	if p.entity.taggedTeam().Team != "" && c.team == nil {
		if err := a.untagPolicy(ctx); err != nil {
			return err
		}
	}
	if err := a.putPolicy(ctx, p, r.PolicyKeeping(p.text)); err != nil || c.team == nil {
		return err
	}
	return a.tagPolicy(ctx, c.team)
}

// createPrincipal creates the application's user, or its role if t is not nil.
func (c *createCmd) createPrincipal(ctx context.Context, s *session, t *rights.Trust) (*identity, error) {
	kind, otherKind := user, role
	in := s.pathAndTag(c.Name)
	if t != nil {
		kind, otherKind = role, user
		in["AssumeRolePolicyDocument"] = t.Policy(s.account).String()
	}
	if c.team != nil { // with its tag from the start, an interrupted command can be repeated
		in["Tags"] = []input{tag(s.tagKey, c.Name), runByTag(c.team)}
	}
	a, err := s.callForIdentity(ctx, "Create", kind, c.Name, in)
	if err != nil {
		return nil, err
	}
	// A user and a role of one name would share a policy, but not a lock.
	switch _, err := s.callForIdentity(ctx, "Get", otherKind, c.Name, input{}); {
	case missing(err):
		return a, nil
	case err != nil:
		return nil, s.errIncomplete(c.Name, err)
	}
	return nil, errors.Join(fmt.Errorf("another command has just taken the name %s", c.Name), a.deletePrincipal(ctx))
}

// compare returns the stored policy, and fails if the application exists with other settings. a may be nil.
func (c *createCmd) compare(ctx context.Context, s *session, a *identity, r rights.Set, t *rights.Trust) (*storedPolicy, error) {
	p, err := s.loadUnsharedPolicy(ctx, c.Name, a)
	if err != nil || a == nil {
		return p, err
	}
	sameTrust := a.kind == user
	if t != nil {
		sameTrust = t.Policy(s.account).Equals(unescape(a.AssumeRolePolicyDocument))
	}
	sameTeam := a.runningTeam(ctx) == ""
	if c.team != nil {
		sameTeam = c.team.isTeam(a.taggedTeam())
	}
	if !sameTrust || !sameTeam || (p.attached && !r.Generates(p.text)) {
		return nil, s.errOtherSettings(c.Name)
	}
	return p, nil
}

// firstKey issues a new application's access key. It fails if the application already has one, so that a script does
// not continue with its own credentials.
func (a *identity) firstKey(ctx context.Context, o output) error {
	if err := a.requireNoKey(ctx); err != nil {
		return err
	}
	return a.issueFirstKey(ctx, o)
}

// requireNoKey deletes abandoned access keys, and fails if the user has any other.
func (a *identity) requireNoKey(ctx context.Context) error {
	keys, err := a.deleteAbandonedKeys(ctx)
	if len(keys) > 0 {
		return a.errHasKey()
	}
	return err
}

// checkNoKey is requireNoKey for a dry run.
func (a *identity) checkNoKey(ctx context.Context) error {
	keys, err := a.accessKeys(ctx)
	if slices.ContainsFunc(keys, func(k accessKey) bool { return !k.Abandoned }) {
		return a.errHasKey()
	}
	return err
}

func (a *identity) errHasKey() error {
	return fmt.Errorf("the %s %s is complete, and its access key cannot be shown again: %s prints a new one, "+
		"and %s update changes its rights", a.session.noun, a.name(), a.command("rotate"), a.session.command)
}

func (a *identity) issueFirstKey(ctx context.Context, o output) error {
	if err := a.issueKey(ctx, "", o); err != nil {
		return a.session.errIncomplete(a.name(), err)
	}
	if o.file != nil {
		a.session.note("Created the %s %s. The file has the only copy of its secret access key.", a.session.noun, a.name())
		return nil
	}
	a.session.note("Created the %s %s. The secret access key is shown only this once.", a.session.noun, a.name())
	return nil
}
