// Package policynames knows the actions and condition keys of the services that kmsd implements,
// and finds the misspelled ones and those that are never set or never true. It only advises: no authorization
// depends on it, so its input can at most cause a wrong hint.
package policynames

import (
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/apis"
)

// A Catalog holds all actions, or all condition keys, of some services. It is case-insensitive. A
// name that ends in / or : matches every name with that prefix.
type Catalog struct {
	names    []string
	folded   []string // names in lower case
	services map[string]bool
}

// Actions returns the catalog of the served services' actions. required adds the actions that
// kmsd's operation descriptors require, which include those of the admin API.
func Actions(required []string) *Catalog { return ActionsOf(apis.Served, required) }

// ActionsOf is like Actions, for the given services.
func ActionsOf(services *apis.Catalog, required []string) *Catalog {
	return newCatalog(required, services.Actions())
}

// ConditionKeys returns the catalog of the global condition keys and those of the served services.
func ConditionKeys() *Catalog { return ConditionKeysOf(apis.Served) }

// ConditionKeysOf is like ConditionKeys, for the given services.
func ConditionKeysOf(services *apis.Catalog) *Catalog {
	own := services.Qualified(func(s *apis.Service) []string { return s.ConditionKeys })
	return newCatalog(qualified(globalKeys), own)
}

func newCatalog(lists ...[]string) *Catalog {
	c := &Catalog{names: slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...)))), services: map[string]bool{}}
	for _, name := range c.names {
		folded := strings.ToLower(name)
		service, _ := split(folded)
		c.folded, c.services[service] = append(c.folded, folded), true
	}
	return c
}

// qualified returns the names of a table with their services in front.
func qualified(table map[string]string) (names []string) {
	for service, list := range table {
		for name := range strings.FieldsSeq(list) {
			names = append(names, service+":"+name)
		}
	}
	return names
}

// split returns the service of a name, "" if it has none, and the rest.
func split(name string) (service, rest string) {
	if service, rest, ok := strings.Cut(name, ":"); ok {
		return service, rest
	}
	return "", name
}

// Names returns the names in sorted order.
func (c *Catalog) Names() []string { return slices.Clone(c.names) }

// Unknown reports whether a name is certainly wrong. Names of other services are not, unless the
// service is a misspelled one of the catalog's, as in ksm:Decrypt.
func (c *Catalog) Unknown(name string) bool {
	name = strings.ToLower(name)
	if service, _ := split(name); service != "" && !c.services[service] {
		return slices.ContainsFunc(c.inOtherServices(name), func(known string) bool {
			meant, _ := split(known)
			return looksLike(service, meant)
		})
	}
	return !c.Has(name)
}

// Has reports whether a name is in the catalog.
func (c *Catalog) Has(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(c.folded, func(known string) bool { return covers(known, name) })
}

// MatchesNothing reports whether a pattern with * or ? is about a service of the catalog, and
// matches none of its names.
func (c *Catalog) MatchesNothing(pattern string) bool {
	pattern = strings.ToLower(pattern)
	service, _ := split(pattern)
	pattern = onlyWildcards.Replace(pattern)
	return c.services[service] && !slices.ContainsFunc(c.folded, func(known string) bool {
		if !strings.HasPrefix(known, service) { // much cheaper than matching
			return false
		}
		matches, _ := path.Match(pattern, known) // it is well-formed
		return matches
	})
}

// onlyWildcards escapes the characters other than * and ? that are special to path.Match.
var onlyWildcards = strings.NewReplacer(`\`, `\\`, `[`, `\[`)

// Suggest returns likely corrections for an unknown name or pattern, most likely first.
func (c *Catalog) Suggest(name string) []string {
	if near := Nearest(name, c.candidates(name)); len(near) > 0 {
		return near
	}
	elsewhere := c.inOtherServices(strings.ToLower(name))
	if meant := ofSimilarServices(name, elsewhere); len(meant) > 0 {
		elsewhere = meant
	}
	return elsewhere[:min(len(elsewhere), maxSuggestions)]
}

// ofSimilarServices returns the names whose service looks like that of a wrong name.
func ofSimilarServices(wrong string, names []string) []string {
	service, _ := split(strings.ToLower(wrong))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		meant, _ := split(strings.ToLower(name))
		return !looksLike(service, meant)
	})
}

// candidates returns the catalog's names in the shape of a wrong one: with its tag or context key,
// or shortened to the length of its pattern.
func (c *Catalog) candidates(wrong string) (names []string) {
	_, rest := split(wrong)
	parameter := ""
	if i := strings.IndexAny(rest, "/:"); i >= 0 {
		parameter = rest[i+1:]
	}
	stem, isPattern := strings.CutSuffix(wrong, "*")
	for _, name := range c.names {
		switch {
		case isPattern:
			name = name[:wordEnd(name, len(stem)-1)] + "*"
		case isPrefix(name):
			name += parameter
		}
		names = append(names, name)
	}
	return slices.Compact(names)
}

// wordEnd returns the first word boundary at or after from in a CamelCase name.
func wordEnd(name string, from int) int {
	for i := max(from, strings.IndexByte(name, ':')+2); i < len(name); i++ {
		if 'A' <= name[i] && name[i] <= 'Z' {
			return i
		}
	}
	return len(name)
}

// inOtherServices returns the names that differ from a lowercase name only in their service.
func (c *Catalog) inOtherServices(name string) (found []string) {
	_, rest := split(name)
	for i, known := range c.folded {
		if _, knownRest := split(known); covers(knownRest, rest) {
			found = append(found, c.names[i])
		}
	}
	return found
}

func isPrefix(known string) bool {
	return strings.HasSuffix(known, "/") || strings.HasSuffix(known, ":")
}

func covers(known, name string) bool {
	return known == name || isPrefix(known) && strings.HasPrefix(name, known)
}

// looksLike reports whether a service name is another with its letters transposed, or with one
// letter added or removed. A substitution does not count, because dms, fms and ram are AWS
// services.
func looksLike(service, meant string) bool {
	if len(service) != len(meant) {
		return distance(service, meant) == 1
	}
	return slices.Equal(slices.Sorted(slices.Values([]byte(service))), slices.Sorted(slices.Values([]byte(meant))))
}
