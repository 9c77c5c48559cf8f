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

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type secretDiff struct {
	oneSecret
	Other *string `arg:"" optional:"" help:"The secret to compare it with. Default: the same one."`
	From  *string `placeholder:"ID" help:"The version or label of the first secret. Default: AWSPREVIOUS, or the current one if there are two secrets."`
	To    *string `placeholder:"ID" help:"The version or label to compare it with. Default: the current one."`
}

// Run succeeds whether or not the values differ.
func (c *secretDiff) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	if c.Other == nil {
		c.Other = &c.Name
		c.From = cmp.Or(c.From, new(labelPrevious))
	}
	from, err := getSecret(ctx, client, c.Name, c.From)
	if err != nil {
		return err
	}
	to, err := getSecret(ctx, client, *c.Other, c.To)
	if err != nil {
		return err
	}
	d := compareSecrets(from, to)
	switch {
	case d.Equal:
		return c.Report(std, d, "The values are the same.")
	case !isObject(from) || !isObject(to):
		return c.Report(std, d, "The values differ. They are not both JSON objects, so their fields cannot be compared.")
	}
	rows := [][]string{{"FIELD", "DIFFERENCE"}}
	add := func(names []string, how string) {
		for _, name := range names {
			rows = append(rows, []string{name, how})
		}
	}
	add(d.Changed, "changed")
	if from.Name == to.Name {
		add(d.Removed, "removed")
		add(d.Added, "added")
	} else {
		add(d.Removed, "only in "+from.Name)
		add(d.Added, "only in "+to.Name)
	}
	return c.List(std, d, rows)
}

// A difference names the fields in which two values differ.
type difference struct {
	From    stored   `json:"from"`
	To      stored   `json:"to"`
	Equal   bool     `json:"equal"`
	Changed []string `json:"changed"`
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
}

func (d difference) names() []string { return slices.Concat(d.Changed, d.Removed, d.Added) }

// compareSecrets ignores the order, spacing and escapes of JSON objects, but not the types of fields.
func compareSecrets(from, to stored) difference {
	d := difference{From: from, To: to, Changed: []string{}, Removed: []string{}, Added: []string{}}
	before := typedFields(from)
	after := typedFields(to)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		value, kept := after[name]
		if !kept {
			d.Removed = append(d.Removed, name)
		} else if !reflect.DeepEqual(before[name], value) {
			d.Changed = append(d.Changed, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if _, existed := before[name]; !existed {
			d.Added = append(d.Added, name)
		}
	}
	d.Equal = bytes.Equal(from.data, to.data) || (isObject(from) && isObject(to) && len(d.names()) == 0)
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
