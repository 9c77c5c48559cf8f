package admincmd

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// omitted returns the keys and rules of the key store that the flags' lists leave out.
func (c *xksSetCmd) omitted(ctx context.Context, client *adminclient.Client) (omitted omissions, err error) {
	if len(c.Key)+len(c.Principal)+len(c.Via)+len(c.Region) == 0 {
		return nil, nil
	}
	all, err := client.KeyStores(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all.KeyStores, func(s admin.KeyStore) bool { return s.Name == c.Name })
	if i < 0 {
		return nil, nil // the change says so
	}
	current := all.KeyStores[i]
	omitted.add("the key", uncovered(current.Keys, c.Key))
	omitted.add("the principal", uncovered(current.Principals, c.Principal))
	omitted.add("the service", uncovered(current.Services, c.Via))
	omitted.add("the Region", uncovered(current.Regions, c.Region))
	return omitted, nil
}

// uncovered returns the current entries that a flag neither repeats nor matches with a trailing *. A lone * is the
// default, which any list is meant to replace.
func uncovered(current, flag []string) []string {
	if len(flag) == 0 || slices.Equal(current, []string{"*"}) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(current), func(entry string) bool {
		return slices.ContainsFunc(flag, func(pattern string) bool {
			prefix, isOpen := strings.CutSuffix(pattern, "*")
			return entry == pattern || (isOpen && strings.HasPrefix(entry, prefix))
		})
	})
}
