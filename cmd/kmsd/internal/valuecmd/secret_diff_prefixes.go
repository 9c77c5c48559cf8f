package valuecmd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/plural"
)

// A prefixDifference compares the secrets that have the same name after two prefixes.
type prefixDifference struct {
	Secrets []difference `json:"secrets"`
	// Removed are the secrets that only the first prefix has, and Added those of the second.
	Removed []string       `json:"removed"`
	Added   []string       `json:"added"`
	Missed  []missedSecret `json:"missed"`
}

// diffPrefixes compares two prefixes, unless both are the names of secrets.
func (c *secretDiff) diffPrefixes(ctx context.Context, std *cli.Streams, client *kmsclient.Client) error {
	s := newScan(std, client)
	lists, err := kmsclient.ReadEach(1, []string{c.Name, *c.Other}, func(prefix string) (map[string]listedSecret, error) {
		return s.list(ctx, prefix)
	})
	if kmsclient.Code(err) != "" && !c.Prefixes && c.diffSecrets(ctx, std, client) == nil {
		return nil // the reader of two secrets need not be allowed to list
	}
	if err != nil {
		return err
	}
	first, second := lists[0], lists[1]
	switch count := len(first) + len(second); {
	case count == 0:
		return refusedf("no secret has either prefix, so nothing was compared\nTo check the prefixes and the Region: kmsd secret list")
	case c.Same && (len(first) == 0 || len(second) == 0): // a typing error would look as if nothing were shared
		return refusedf("no secret has one of the prefixes, so nothing was compared\nTo check them and the Region: kmsd secret list")
	case first[""].ARN != "" && second[""].ARN != "" && !c.Prefixes:
		if count > 2 {
			std.PrintError(errors.New("warning: two secrets have these names. To compare the secrets below them too, add --prefixes"))
		}
		return c.diffSecrets(ctx, std, client)
	}
	var pairs [][]listedSecret
	for _, name := range slices.Sorted(maps.Keys(first)) {
		if other, found := second[name]; found {
			pairs = append(pairs, []listedSecret{first[name], other})
		}
	}
	d := prefixDifference{Removed: onlyIn(first, second), Added: onlyIn(second, first)}
	d.Secrets, err = scanEach(ctx, s, pairs, func(values []stored) difference {
		d := c.compare(values[0], values[1])
		d.From.data, d.To.data = nil, nil // the result outlives its batch
		return d
	})
	if err != nil {
		return err
	}
	var incomplete error
	d.Missed, incomplete = s.outcome("compared")
	return cmp.Or(c.printPrefixes(std, d), incomplete)
}

// onlyIn returns the names of the secrets that the other list lacks, apart from those pending deletion.
func onlyIn(list, other map[string]listedSecret) []string {
	names := []string{}
	for rest, secret := range list {
		if _, found := other[rest]; !found && secret.Deleted.IsZero() {
			names = append(names, secret.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (c *secretDiff) printPrefixes(std *cli.Streams, d prefixDifference) error {
	var rows [][]string
	add := func(name, prefix string, cells ...string) {
		rows = append(rows, append([]string{cmp.Or(strings.TrimPrefix(name, prefix), name)}, cells...))
	}
	inFirst, inSecond := "only in "+c.Name, "only in "+*c.Other
	for _, secret := range d.Secrets {
		for _, row := range secret.rows(c.Same, inFirst, inSecond) {
			add(secret.From.Name, c.Name, row...)
		}
	}
	if !c.Same {
		for _, name := range d.Removed {
			add(name, c.Name, "-", inFirst)
		}
		for _, name := range d.Added {
			add(name, *c.Other, "-", inSecond)
		}
	}
	compared := plural.Counted(len(d.Secrets), "pair")
	switch {
	case len(rows) == 0 && c.Same:
		return c.Report(std, d, "Nothing is the same in %s of secrets.", compared)
	case len(rows) == 0:
		return c.Report(std, d, "Nothing differs in %s of secrets.", compared)
	}
	slices.SortStableFunc(rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	return c.List(std, d, slices.Insert(rows, 0, []string{"SECRET", "FIELD", "DIFFERENCE"}))
}
