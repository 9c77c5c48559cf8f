package appcmd

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type showCmd struct {
	Name string `arg:"" help:"The application."`
	cli.Format
	cli.Remote
}

func (c *showCmd) Run(ctx context.Context, std *cli.Streams) error {
	a, err := open(ctx, std, &c.Remote, c.Name)
	if err != nil {
		return err
	}
	return a.show(ctx, c.JSON)
}

type details struct {
	summary
	rights
	AccessKeys []accessKey `json:"accessKeys,omitempty"`
	Additions  []string    `json:"additions"`
	Warnings   []string    `json:"warnings,omitempty"`
}

func (a *app) show(ctx context.Context, asJSON bool) error {
	d := details{summary: a.summary(), rights: noRights()}
	p, err := a.loadPolicy(ctx, a.name(), a)
	if err != nil {
		return err
	}
	if d.AccessKeys, err = a.accessKeys(ctx); err != nil {
		return err
	}
	if d.Additions, err = a.additions(ctx); err != nil {
		return err
	}
	c := checker{app: a}
	switch r, generated := rightsOf(p.text); {
	case !p.attached:
		c.warn("the application lacks its policy: repeat kmsd app create")
	case !generated:
		c.warn("the rights are not shown, because %s was edited by other means", p.arn)
	default:
		d.rights, c.warnings = r, a.check(ctx, r)
	}
	if a.kind == role && d.Trust == nil {
		c.warn("the trust policy is not shown, because it was edited by other means")
	}
	d.Warnings = c.warnings
	if asJSON {
		return a.std.JSON(d)
	}
	return a.std.Table(d.rows()...)
}

func (d *details) rows() (rows [][]string) {
	add := func(label string, values ...string) {
		for _, value := range values {
			rows = append(rows, []string{label, value})
		}
	}
	add("Name", d.Name)
	add("Principal", d.ARN)
	add("Created", d.Created.Format(time.RFC3339))
	if t := d.Trust; t != nil {
		add("Issuer", t.Issuer)
		add("Audience", t.Audience)
		add("Subject", t.Subject)
	}
	add("Key", slices.Sorted(maps.Keys(d.Keys))...)
	add("Secret", d.Secrets...)
	add("Parameter path", d.Paths...)
	add("Also has", d.Additions...)
	for _, k := range d.AccessKeys {
		switch {
		case k.Abandoned:
			add("Unusable access key", k.String())
		case k.Old:
			add("Old access key", k.String())
		default:
			add("Access key", k.String())
		}
	}
	return rows
}
