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
	"github.com/kmsd/kmsd/internal/text/lazyre"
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
	d := c.compare(from, to)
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

// compare returns a difference that can be shown.
func (c *secretDiff) compare(from, to stored) difference {
	d := compareSecrets(from, to)
	d.hideValueParts()
	if c.Same {
		before, after := typedFields(from), typedFields(to)
		for _, name := range d.Changed {
			d.Same = append(d.Same, sameWithin(name, before[name], after[name], 0)...)
		}
	}
	return d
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

const maxSameDepth = 16

// memberName matches words such as password, apiKey and oauth2_token. Other nested names may be values, as in a map of tokens.
var memberName = lazyre.New(`^[A-Za-z_][a-z]{0,15}\d?(([_.-]|[A-Z][a-z]{2})[a-z]{0,15}\d?){0,3}$|^[A-Z]{1,12}\d?(_[A-Z]{1,12}\d?){0,3}$`)

// sameWithin returns the paths, such as db.password or users[0].token, at which two values are the same.
// It compares values below maxSameDepth only as a whole, so that its work stays proportional to their size.
func sameWithin(path string, a, b any, depth int) (same []string) {
	if reflect.DeepEqual(a, b) {
		return []string{path}
	}
	if depth == maxSameDepth {
		return nil
	}
	objectA, _ := a.(map[string]any)
	objectB, _ := b.(map[string]any)
	arrayA, _ := a.([]any)
	arrayB, _ := b.([]any)
	for _, name := range slices.Sorted(maps.Keys(objectA)) {
		if other, ok := objectB[name]; ok {
			shown := "*"
			if memberName.MatchString(name) {
				shown = name
			}
			same = append(same, sameWithin(path+"."+shown, objectA[name], other, depth+1)...)
		}
	}
	for i := range min(len(arrayA), len(arrayB)) {
		same = append(same, sameWithin(fmt.Sprintf("%s[%d]", path, i), arrayA[i], arrayB[i], depth+1)...)
	}
	return same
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
