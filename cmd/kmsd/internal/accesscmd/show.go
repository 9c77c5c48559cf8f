package accesscmd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

type showCmd struct {
	Name string `arg:"" help:"The application."`
	cli.Format
	target.KmsdOnly
}

func (c *showCmd) Run(ctx context.Context, std *cli.Streams) error {
	a, err := apps.open(ctx, std, &c.KmsdOnly, c.Name)
	if err != nil {
		return err
	}
	return a.show(ctx, c.JSON)
}

type details struct {
	summary
	rights.Set
	Team       string      `json:"team,omitempty"`
	AccessKeys []accessKey `json:"accessKeys,omitempty"`
	Additions  []string    `json:"additions"`
	Warnings   []string    `json:"warnings,omitempty"`
	heldShares
}

func (a *identity) show(ctx context.Context, asJSON bool) error {
	d := details{summary: a.summary(), Team: a.runningTeam(ctx)}
	p, err := a.session.loadPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	if d.AccessKeys, err = a.accessKeys(ctx); err != nil {
		return err
	}
	if d.Additions, err = a.additions(ctx); err != nil {
		return err
	}
	search := a.searchShares(ctx)
	c := checker{identity: a}
	d.Set = c.storedRights(ctx, p)
	c.checkRemovedKeys(ctx, d.Set)
	c.checkBlock(ctx, d.Trust)
	if a.kind == role && d.Trust == nil {
		c.warn("the trust policy is not shown, because it was edited by other means")
	}
	c.checkBranch(d.Trust)
	d.Warnings = c.warnings
	d.heldShares = <-search
	if asJSON {
		return a.session.std.JSON(d)
	}
	return a.session.printDetails(ctx, append(d.rows(), a.session.shareRows(ctx, d.heldShares)...))
}

// storedRights returns the rights of a stored policy, and checks whether other policies refuse them. For a missing or
// edited policy, it warns and returns none.
func (c *checker) storedRights(ctx context.Context, p *storedPolicy) rights.Set {
	switch r, generated := rights.Of(p.text); {
	case !p.attached:
		c.warn("the %s lacks its policy: repeat %s create", c.session.noun, c.session.command)
	case !generated:
		c.warn("the rights are not shown, because %s was edited by other means", p.arn)
	default:
		c.session.noteOutdated(p, r.Editions())
		c.warnings = append(c.warnings, c.check(ctx, r)...)
		return r
	}
	return rights.None()
}

func (d *details) rows() table {
	t := d.summary.table()
	if d.Team != "" {
		t.add("Run by", "team "+d.Team+", whose members can use all its rights")
	}
	t.addRights(d.Set)
	t.add("Also has", d.Additions...)
	t.addKeys(d.AccessKeys)
	return t
}

// A table has rows of a label and a value.
type table [][]string

func (t *table) add(label string, values ...string) {
	for _, value := range values {
		*t = append(*t, []string{label, value})
	}
}

// namesResource reports whether the rows with a label hold a resource's ARN.
func namesResource(label string) bool {
	return kindLabeled(label) != nil || slices.Contains([]string{"Key", "Policy", "Also has", coveredLabel}, label)
}

// kindLabeled returns the kind of right whose rows have a label, or nil.
func kindLabeled(label string) *rights.Kind {
	for _, k := range rights.Kinds {
		if k.Label == label {
			return k
		}
	}
	return nil
}

// printDetails prints the table of a show command. A terminal gets names instead of the resources' ARNs.
func (s *session) printDetails(ctx context.Context, t table) error {
	resources := slices.DeleteFunc(slices.Clone(t), func(row []string) bool { return !namesResource(row[0]) })
	s.std.ShowNames(ctx, s.Client, resources, 1) // they share their cells with t
	return s.std.Table(t...)
}

func (s summary) table() (t table) {
	t.add("Name", s.Name)
	t.add("Principal", s.ARN)
	t.add("Created", s.Created.Format(time.RFC3339))
	if s.Trust != nil {
		t.add("Issuer", s.Trust.Issuer)
		t.add("Audience", s.Trust.Audience)
		t.add("Subject", s.Trust.Subject)
		if s.Trust.Branch() != "" {
			t.add("Branch", s.Trust.Branch())
		}
	}
	return t
}

func (t *table) addRights(r rights.Set) {
	t.add("Key", slices.Sorted(maps.Keys(r.Keys))...)
	for _, resource := range rights.Resources {
		for _, k := range rights.KindsOf(resource) {
			t.add(k.Label, k.In(r)...)
		}
	}
}

func (t *table) addKeys(keys []accessKey) {
	for _, k := range keys {
		switch {
		case k.Abandoned:
			t.add("Unusable access key", k.String())
		case k.Old:
			t.add("Old access key", k.String())
		default:
			t.add("Access key", k.String())
		}
	}
}
