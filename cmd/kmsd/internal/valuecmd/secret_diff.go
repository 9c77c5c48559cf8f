package valuecmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type secretDiff struct {
	oneSecret
	Other    *string `arg:"" optional:"" help:"The secret or prefix to compare it with. Default: the same secret."`
	From     *string `placeholder:"ID" help:"The version or label of the first secret. Default: AWSPREVIOUS, or the current one if there are two secrets."`
	To       *string `placeholder:"ID" help:"The version or label to compare it with. Default: the current one."`
	Same     bool    `help:"Name the fields that are the same instead."`
	Prefixes bool    `help:"Take both names as prefixes. That is the default if they end in a slash and are not both secrets."`
}

// Run succeeds whether or not the values differ.
func (c *secretDiff) Run(ctx context.Context, std *cli.Streams) error {
	mayBePrefixes := c.Other != nil && c.From == nil && c.To == nil
	const rule = "a prefix is compared with another prefix, and without --from or --to"
	if c.Prefixes && !mayBePrefixes {
		return cli.Usagef(rule)
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if c.Other == nil {
		c.Other = &c.Name
		c.From = cmp.Or(c.From, new(labelPrevious))
	}
	firstHasSlash, secondHasSlash := strings.HasSuffix(c.Name, "/"), strings.HasSuffix(*c.Other, "/")
	if c.Prefixes || (mayBePrefixes && firstHasSlash && secondHasSlash) {
		return c.diffPrefixes(ctx, std, client)
	}
	err = c.diffSecrets(ctx, std, client)
	if kmsclient.Code(err) == secretNotFound && (firstHasSlash || secondHasSlash) {
		return fmt.Errorf("%w\nNote that %s", err, rule)
	}
	return err
}

func (c *secretDiff) diffSecrets(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	from, err := getSecret(ctx, client, c.Name, c.From)
	if err != nil {
		return err
	}
	to, err := getSecret(ctx, client, *c.Other, c.To)
	if err != nil {
		return err
	}
	d := compareSecrets(from, to)
	d.hideValueParts()
	switch {
	case d.Equal && (!c.Same || len(d.Same) == 0):
		return c.Report(std, d, "The values are the same.")
	case !d.Equal && !d.hasFields:
		return c.Report(std, d, "The values differ. They are not both JSON objects, so their fields cannot be compared.")
	case c.Same && len(d.Same) == 0:
		return c.Report(std, d, "No field is the same.")
	}
	removed, added := "removed", "added"
	if from.Name != to.Name {
		removed, added = "only in "+from.Name, "only in "+to.Name
	}
	return c.List(std, d, slices.Insert(d.rows(c.Same, removed, added), 0, []string{"FIELD", "DIFFERENCE"}))
}

// A difference names the fields in which two values differ, and those that are the same.
type difference struct {
	From    stored   `json:"from"`
	To      stored   `json:"to"`
	Equal   bool     `json:"equal"`
	Changed []string `json:"changed"`
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	Same    []string `json:"same"`

	hasFields bool // both values are JSON objects
}

// rows returns each field that differs, or each that is the same, with a word for that. A whole value is the field "-".
func (d difference) rows(same bool, removed, added string) (rows [][]string) {
	add := func(how string, names ...string) {
		for _, name := range names {
			rows = append(rows, []string{name, how})
		}
	}
	switch {
	case same && d.Equal && len(d.Same) == 0:
		add("same", "-")
	case same:
		add("same", d.Same...)
	case !d.Equal && !d.hasFields:
		add("changed", "-")
	default:
		add("changed", d.Changed...)
		add(removed, d.Removed...)
		add(added, d.Added...)
	}
	return rows
}

func (d difference) names() []string { return slices.Concat(d.Changed, d.Removed, d.Added) }

// compareSecrets ignores the order, spacing and escapes of JSON objects, but not the types of fields.
func compareSecrets(from, to stored) difference {
	d := difference{From: from, To: to, Changed: []string{}, Removed: []string{}, Added: []string{}, Same: []string{}}
	before := typedFields(from)
	after := typedFields(to)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		value, kept := after[name]
		if !kept {
			d.Removed = append(d.Removed, name)
		} else if !reflect.DeepEqual(before[name], value) {
			d.Changed = append(d.Changed, name)
		} else {
			d.Same = append(d.Same, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if _, existed := before[name]; !existed {
			d.Added = append(d.Added, name)
		}
	}
	d.hasFields = isObject(from) && isObject(to)
	d.Equal = bytes.Equal(from.data, to.data) || (d.hasFields && len(d.names()) == 0)
	return d
}

// typedFields returns nil for a value that is not a JSON object.
func typedFields(v stored) map[string]any {
	fields, _ := decodeJSON(strings.TrimPrefix(string(v.data), "\ufeff")).(map[string]any)
	return fields
}

func quoteNames(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, fmt.Sprintf("%.64q", name))
	}
	return strings.Join(quoted, ", ")
}
