package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// ExactFlag makes a create command declarative.
type ExactFlag struct {
	Exact bool `help:"Create or change it to match the flags, and issue no credential. --key then takes no alias. With --dry-run, print only the differences, including the policies and grants that name it. The exit code is 5 if any remain."`
}

// The kinds of difference.
const (
	toAdd    = "+"
	toRemove = "-"
	// foreign marks what --exact leaves, because kmsd's commands do not manage it, or because a person has to act.
	foreign = "!"
)

// A difference is a row of the show command that only the identity has, or only the flags.
type difference struct {
	Change  string `json:"change"`
	Setting string `json:"setting"`
	Value   string `json:"value"`
}

// A comparison says how an identity differs from the flags of --exact, and how to make it match.
type comparison struct {
	differences []difference
	// steps run in order under the lock. Each leaves a state from which a new comparison can continue.
	steps []change
	// reports run after the steps, because they could outlast the lock.
	reports []func(context.Context)
	// formerKeys are the application's access keys that a former team may know. With any, it gets no new right.
	formerKeys []accessKey
}

func (d *comparison) add(kind, setting string, values ...string) {
	for _, value := range values {
		if row := (difference{kind, setting, value}); !slices.Contains(d.differences, row) {
			d.differences = append(d.differences, row)
		}
	}
}

// compare adds the rows that only one of two tables has, and reports whether there are any.
func (d *comparison) compare(held, wanted table) (differs bool) {
	addMissing := func(kind string, rows, from table) {
		for _, row := range rows.without(from) {
			d.add(kind, row[0], row[1])
			differs = true
		}
	}
	addMissing(toRemove, held, wanted)
	addMissing(toAdd, wanted, held)
	return differs
}

// without returns the rows that another table lacks.
func (t table) without(other table) table {
	return filter(t, func(row []string) bool {
		return !slices.ContainsFunc(other, func(theirs []string) bool { return slices.Equal(row, theirs) })
	})
}

func (d *comparison) has(kind string) bool {
	return slices.ContainsFunc(d.differences, func(row difference) bool { return row.Change == kind })
}

func (d *comparison) then(step change)               { d.steps = append(d.steps, step) }
func (d *comparison) report(f func(context.Context)) { d.reports = append(d.reports, f) }

// An exactRun is one create command with --exact.
type exactRun struct {
	*session
	name           string
	dryRun, asJSON bool
	// compare only reads, and makes every check that needs no change. Its identity is nil if that does not exist yet.
	compare func(context.Context, *comparison, *identity) error
	create  func(context.Context) (*identity, error)
}

// run makes the identity match the flags, and prints the differences. a is nil if it does not exist yet.
func (e exactRun) run(ctx context.Context, a *identity) error {
	d := &comparison{differences: []difference{}}
	if a == nil {
		d.add(toAdd, "Name", e.name)
	}
	if err := e.compare(ctx, d, a); err != nil {
		return err
	}
	needsChange := d.has(toAdd) || d.has(toRemove)
	if needsChange && !e.dryRun { // even the lock is a write
		if err := e.apply(ctx, d, a); err != nil {
			return e.withProgress(err)
		}
	}
	return e.conclude(ctx, d, a)
}

// conclude prints the differences, and fails if any remain. Only a dry run searches the whole account, so that a
// deliberate grant or resource policy does not fail every deployment.
func (e exactRun) conclude(ctx context.Context, d *comparison, a *identity) (err error) {
	var see string
	if d.has(foreign) { // show has none of the rows that follow
		see = ": see " + e.commandFor("show", e.name).String()
	}
	for _, row := range e.gone {
		d.add(foreign, row[0], row[1])
	}
	if e.dryRun && a != nil {
		err = d.addReferences(ctx, a)
	}
	err = cmp.Or(e.print(ctx, d), err)
	if len(e.gone) > 0 {
		e.note("Correct each missing key or secret in the command, or remove it. A prefix needs its final slash.")
	}
	d.noteFormerKeys(ctx, a)
	switch {
	case err != nil:
		return e.withProgress(err)
	case d.has(foreign):
		return &cli.ExitError{Code: cli.ExitDiffers, Err: fmt.Errorf("--exact leaves what is marked with %s%s", foreign, see)}
	case e.dryRun && len(d.differences) > 0:
		return cli.Exit(cli.ExitDiffers)
	}
	return nil
}

// apply compares again under the lock, and makes the changes. It updates d to what it has found there.
func (e exactRun) apply(ctx context.Context, d *comparison, a *identity) (err error) {
	isNew := a == nil
	if isNew {
		if a, err = e.create(ctx); err != nil {
			return err
		}
	}
	locked := &comparison{differences: []difference{}}
	err = a.withLock(ctx, func(ctx context.Context) error {
		if err := e.compare(ctx, locked, a); err != nil {
			return err
		}
		for _, step := range locked.steps {
			if err := step(ctx); denied(err) {
				return err
			} else if err != nil {
				return fmt.Errorf("%w\nRepeat the command to finish", err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, report := range locked.reports {
		report(ctx)
	}
	if !isNew {
		*d = *locked
		return nil
	}
	switch {
	case e.family == people:
		e.note("To invite %s: %s", a.name(), a.command("rotate").Trusted("--invite"))
	case a.kind == user:
		e.note("To get an access key: %s", a.command("rotate").Flag("--env-file", a.name()+".env"))
	}
	return nil
}

// print names the identity in every line, because a script prints the differences of many.
func (e exactRun) print(ctx context.Context, d *comparison) error {
	if e.asJSON {
		return e.std.JSON(struct {
			Name        string       `json:"name"`
			Differences []difference `json:"differences"`
		}{e.name, d.differences})
	}
	var rows, resources table
	for _, found := range d.differences {
		row := []string{found.Change + " " + e.holderKind() + " " + e.name, strings.ToLower(found.Setting), found.Value}
		rows = append(rows, row)
		if found.Change == foreign || namesResource(found.Setting) {
			resources = append(resources, row)
		}
	}
	cli.UseNames(ctx, e.Client, resources, 2) // they share their cells with rows
	return e.std.Table(rows...)
}

// compareRights compares the identity's own policy with the wanted rights. owned has a team's wanted prefixes. a may
// be nil.
func (d *comparison) compareRights(ctx context.Context, a *identity, p *storedPolicy, wanted rights.Set, owned []ownership.Prefix) {
	held, generated := rights.Of(p.text)
	switch {
	case p.exists && (!generated || held.ForPeople != wanted.ForPeople): // a team's text allows more, which no row shows
		d.add(foreign, "Edited", p.arn)
		return
	case p.shared:
		d.add(foreign, "Also attached elsewhere", p.arn)
		return
	case p.holdersOf(p.arn) == 0:
		held = rights.None()
	default: // like an update, keep what no flag expresses
		wanted.Edition = min(wanted.Edition, held.Edition)
		wanted.ListsKeys = wanted.ListsKeys && held.ListsKeys
	}
	if len(d.formerKeys) > 0 {
		wanted = d.withhold(ctx, a.session, held, wanted)
	}
	var before, after table
	before.addRights(held)
	after.addRights(wanted)
	isIncomplete := a != nil && (!p.attached || (a.session.family == teams && a.group == nil))
	if !d.compare(before, after) && !isIncomplete {
		return
	}
	if isIncomplete {
		d.add(toAdd, "Policy", p.arn)
	}
	d.then(func(ctx context.Context) error { return a.putPolicy(ctx, p, wanted.Policy()) })
	d.report(func(ctx context.Context) {
		a.check(ctx, wanted)
		covering := slices.Concat(owned, wanted.UsablePrefixes())
		for key := range held.Keys {
			if wanted.Keys[key] == "" && !a.session.isBelow(ctx, key, covering) {
				a.session.removedKeys = append(a.session.removedKeys, key)
			}
		}
		(&checker{identity: a}).checkRemovedKeys(ctx, wanted)
		d.add(foreign, "Still usable key", a.session.stillUsableKeys...)
	})
}

// isBelow reports whether a key's tag is known to put it below one of the account's prefixes.
func (s *session) isBelow(ctx context.Context, key string, covering []ownership.Prefix) bool {
	arn, _ := awstypes.ParseARN(key)
	if len(covering) == 0 || arn.Account != s.account {
		return false
	}
	type keyTag struct{ TagKey, TagValue string }
	var out struct{ Tags []keyTag }
	err := s.InRegion(arn.Region).Call(ctx, "kms:ListResourceTags", input{"KeyId": key}, &out)
	values := ownership.Values(out.Tags, func(t keyTag) (string, string) { return t.TagKey, t.TagValue })
	return err == nil && slices.ContainsFunc(covering, func(p ownership.Prefix) bool { return p.Owns(arn.Region, values) })
}

// addForeign adds what an identity has got by other means.
func (d *comparison) addForeign(a *identity, additions []string) {
	d.add(foreign, "Also has", additions...)
	if a.Boundary != "" {
		d.add(foreign, "Permissions boundary", a.Boundary)
	}
}

// compareProvider reports whether the OIDC provider of t, or its audience, has to be registered.
func (d *comparison) compareProvider(ctx context.Context, s *session, f *TrustFlags, t *rights.Trust) (isMissing bool, err error) {
	provider, err := f.findProvider(ctx, s, t)
	isMissing = err == nil && (provider == nil || !slices.Contains(provider.Audiences, t.Audience))
	if isMissing {
		d.add(toAdd, "OIDC provider", t.Issuer+" for "+t.Audience)
	}
	return isMissing, err
}

// checkOwnAdministration refuses a change by which the caller would lose a policy, group or role that leads to every right.
func (a *identity) checkOwnAdministration(ctx context.Context, lost []string) error {
	for _, arn := range lost {
		switch route, err := a.findLostRoute(ctx, arn); {
		case err != nil:
			return fmt.Errorf("could not check whether you would lose your own administration with %s: %w\n"+
				"Nothing was changed: repeat the command, or ask another administrator", a.session.shortName(arn), err)
		case route != "":
			return cli.Usagef("this could end your own administration, which you have through %s. Nothing was changed: ask another administrator",
				a.session.shortName(arn))
		}
	}
	return nil
}

// findLostRoute is findRouteToEveryRight with inline policies. It looks only at those of a role, whose managed
// policies are lost too.
func (a *identity) findLostRoute(ctx context.Context, lost string) (string, error) {
	s := a.session
	arn, _ := awstypes.ParseARN(lost)
	switch kind, _, _ := strings.Cut(arn.Resource, "/"); kind {
	case "role":
		return s.inlineEscalation(ctx, a.name(), role, lost)
	case "group":
		if route, err := s.inlineEscalation(ctx, a.name(), group, lost); route != "" || err != nil {
			return route, err
		}
		return s.findRouteToEveryRight(ctx, a.name(), lost)
	case "policy":
		return s.findRouteToEveryRight(ctx, a.name(), lost)
	}
	return "", nil // an instance profile, or the name of an inline policy
}

// lacksTeam reports whether a team does not exist yet. A dry run accepts that, because an earlier line of its script
// may create the team.
func (s *session) lacksTeam(ctx context.Context, name string) bool {
	if teams.checkName(name) != nil {
		return false
	}
	found, _, err := s.findGroup(ctx, name)
	if found != nil || err != nil { // the usual lookup reports the error
		return false
	}
	s.note("There is no team %s yet, so an earlier command must create it.", name)
	return true
}
