package keylist

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Named looks up the keys of one Region by their IDs, aliases and ARNs. It returns each key once, and each name that
// matches none. A node of f8cddcc2 cannot look up names, so it is asked for all keys, or to search for a single name.
func Named(ctx context.Context, call Call, names []string) (keys []admin.InventoryKey, missing []string, err error) {
	unmatched := make(map[string]bool, len(names))
	for _, name := range names {
		unmatched[name] = true
	}
	seen := map[string]bool{} // a key may gain one of the names between two calls
	for some := range slices.Chunk(names, admin.MaxNamedKeys) {
		var in request
		for _, name := range some {
			if arn, ok := awstypes.ParseARN(name); ok {
				name = strings.TrimPrefix(arn.Resource, "key/")
			}
			in.Keys = append(in.Keys, name)
		}
		found, err := List(ctx, call, in, 0)
		isOlderNode := adminclient.IsUnknownMember(err)
		if isOlderNode {
			var older request
			if len(names) == 1 {
				older.Search = &in.Keys[0]
			}
			found, err = List(ctx, call, older, 0)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, k := range found.Keys {
			if matchNames(&k, unmatched) && !seen[k.KeyID] {
				seen[k.KeyID] = true
				keys = append(keys, k)
			}
		}
		if isOlderNode {
			break
		}
	}
	for _, name := range names {
		if unmatched[name] {
			missing = append(missing, name)
			delete(unmatched, name)
		}
	}
	return keys, missing, nil
}

// matchNames removes all of a key's names from a set, and reports whether there were any.
func matchNames(k *admin.InventoryKey, unmatched map[string]bool) bool {
	before := len(unmatched)
	delete(unmatched, k.KeyID)
	delete(unmatched, k.KeyARN)
	for _, alias := range k.Aliases {
		delete(unmatched, alias)
		delete(unmatched, strings.TrimSuffix(k.KeyARN, "key/"+k.KeyID)+alias)
	}
	return len(unmatched) < before
}

// FindAlias returns the ARN of the key that has an alias, or "" if the caller sees none.
func FindAlias(ctx context.Context, call Call, alias string) (keyARN string, err error) {
	keys, _, err := Named(ctx, call, []string{alias})
	if len(keys) == 0 {
		return "", err
	}
	return keys[0].KeyARN, nil
}
