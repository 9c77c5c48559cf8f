package accesscmd

import (
	"cmp"
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

func (c *createCmd) runExact(ctx context.Context, s *session, t *rights.Trust) error {
	switch {
	case c.EnvFile != nil:
		return cli.Usagef("--exact creates no access key: leave out --env-file, and pass it to kmsd app rotate")
	case c.Team != "" && t != nil:
		return errRoleForTeam
	}
	a, err := s.find(ctx, c.Name)
	if err != nil {
		return referToAdministrator(err)
	}
	if err := c.beginExact(ctx, s, a); err != nil {
		return err
	}
	r := rights.None()
	if err := c.addTo(ctx, s, &r); err != nil {
		return err
	}
	err = exactRun{
		session: s, name: c.Name, dryRun: c.DryRun, asJSON: c.JSON,
		compare: func(ctx context.Context, d *comparison, a *identity) error { return c.compareExact(ctx, d, s, a, r, t) },
		create: func(ctx context.Context) (*identity, error) {
			if _, err := c.probeAndPrepareProvider(ctx, s, t); err != nil {
				return nil, err
			}
			return c.createPrincipal(ctx, s, t)
		},
	}.run(ctx, a)
	// Only the cluster can compare a CA with the thumbprints. That may write, so it comes after every refusal.
	hasRun := err == nil || cli.ExitCode(err) == cli.ExitDiffers
	if c.IssuerCA != "" && !c.DryRun && a != nil && a.trust() != nil && hasRun {
		_, failed := c.probeAndPrepareProvider(ctx, s, t)
		return cmp.Or(s.withProgress(failed), err)
	}
	return err
}

// compareExact orders the steps so that a former team or subject loses the application before it gets new rights, and a
// new team never has the former ones.
func (c *createCmd) compareExact(ctx context.Context, d *comparison, s *session, a *identity, r rights.Set, t *rights.Trust) error {
	if a != nil && (a.kind == role) != (t != nil) {
		return cli.Usagef("%s cannot change between an access key and a role: use another name, or first run %s", c.Name, a.command("delete"))
	}
	p, err := s.loadPolicy(ctx, c.Name, a)
	if err != nil {
		return err
	}
	var additions []string
	if a != nil {
		if additions, err = a.additions(ctx); err != nil {
			return err
		}
		d.addForeign(a, additions)
	}
	if t != nil {
		if err := c.compareTrust(ctx, d, s, a, t, additions); err != nil {
			return err
		}
	}
	team, err := s.findNamedTeam(ctx, c.Team)
	if err != nil {
		return err
	}
	if a != nil {
		if err := d.compareFormerTeam(ctx, a, p, team); err != nil {
			return err
		}
	}
	d.compareRights(ctx, a, p, r, nil)
	if c.Team == "" {
		return nil
	}
	isKept := a != nil && team != nil && team.isTeam(a.taggedTeam())
	if isKept && team.isTeam(p.entity.taggedTeam()) {
		if _, err := team.loadGroup(ctx); err != nil {
			return err
		}
		own, err := team.session.loadPolicy(ctx, team.name(), team)
		if err != nil || own.holdersOf(own.runPolicy) == teamHolders {
			return err
		}
	}
	if _, generated := rights.Of(p.text); len(additions) > 0 || p.shared || (p.exists && !generated) { // see policyToHandOver
		d.add(foreign, "Not handed to", "team "+c.Team+", which could gain any right")
		return nil
	}
	d.add(toAdd, "Run by", "team "+c.Team+", whose members can use all its rights")
	d.then(func(ctx context.Context) error {
		if err := s.attachRunPolicy(ctx, c.team); err != nil {
			return err
		}
		return a.tagForTeam(ctx, c.team)
	})
	if c.team != nil || (c.DryRun && s.lacksTeam(ctx, c.Team)) {
		return nil
	}
	return c.findTeam(ctx, s, t)
}

// findNamedTeam returns a team, or nil if it does not exist or the name is empty.
func (s *session) findNamedTeam(ctx context.Context, name string) (*identity, error) {
	if name == "" {
		return nil, nil
	}
	return s.forFamily(teams).find(ctx, name)
}

// compareTrust compares the tokens that a role admits with the wanted ones. a may be nil.
func (c *createCmd) compareTrust(ctx context.Context, d *comparison, s *session, a *identity, t *rights.Trust, additions []string) error {
	var held *rights.Trust
	if a != nil {
		if held = a.trust(); held == nil {
			d.add(foreign, "Edited", "trust policy")
			return nil
		}
		(&checker{identity: a}).checkBlock(ctx, held)
	}
	if _, err := cli.ReadIssuerCA(c.IssuerCA); err != nil {
		return err
	}
	lacksProvider, err := d.compareProvider(ctx, s, &c.TrustFlags, t)
	if err != nil {
		return err
	}
	asStored := rights.TrustOf(t.Policy(s.account).String(), s.account)
	differs := d.compare(summary{Trust: held}.table(), summary{Trust: asStored}.table())
	if differs || lacksProvider {
		update := updateCmd{TrustFlags: c.TrustFlags}
		d.then(func(ctx context.Context) error { return update.putTrust(ctx, a, t) })
	}
	if differs && a != nil && a.includesCaller(nil) {
		return a.checkOwnAdministration(ctx, append(additions, a.Arn))
	}
	return nil
}
