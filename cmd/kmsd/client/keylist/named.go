package keylist

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Named looks up the keys of one Region by their IDs, aliases and ARNs. It returns each key once, and each name that
// matches none. A node of f8cddcc2 cannot look up names, so it is asked for all keys.
func Named(ctx context.Context, call Call, names []string) (keys []admin.InventoryKey, missing []string, err error) {
	unmatched := make(map[string]bool, len(names))
	for _, name := range names {
		unmatched[name] = true
	}
	for some := range slices.Chunk(names, admin.MaxNamedKeys) {
		var in request
		for _, name := range some {
			if arn, ok := awstypes.ParseARN(name); ok {
				name = strings.TrimPrefix(arn.Resource, "key/")
			}
			in.Keys = append(in.Keys, name)
		}
		found, err := List(ctx, call, in, 0)
		isOlderNode := transport.Code(err) == awstypes.CodeSerialization
		if isOlderNode {
			found, err = List(ctx, call, request{}, 0)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, k := range found.Keys {
			if matchNames(&k, unmatched) {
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
	return unique(keys), missing, nil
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

// unique removes the second entry of a key that has gained one of the names between two calls.
func unique(keys []admin.InventoryKey) []admin.InventoryKey {
	seen := make(map[string]bool, len(keys))
	return slices.DeleteFunc(keys, func(k admin.InventoryKey) bool {
		repeated := seen[k.KeyID]
		seen[k.KeyID] = true
		return repeated
	})
}
