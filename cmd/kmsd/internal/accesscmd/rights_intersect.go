package accesscmd

import (
	"context"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

// intersect returns the rights that both r and held give. It prefers the entries of r, so the result is r itself if held
// covers all of them.
func (s *session) intersect(ctx context.Context, r, held rights.Set) rights.Set {
	both := r
	both.Keys = s.commonKeys(ctx, r, held)
	for _, k := range rights.Kinds {
		switch {
		case k.Access != rights.Use || k.Resource == rights.Keys:
			*k.List(&both) = common(k.In(r), k.In(held))
		case k.IsTree:
			*k.List(&both) = filter(k.In(r), func(path string) bool { return readsTree(held, path) })
		default:
			*k.List(&both) = covered(k.In(r), held.Readable(k.Resource))
		}
	}
	// Where r reads more than held, the narrower entries of held stay. Writing includes reading, so a value that only
	// one side may write stays readable.
	for _, k := range rights.Kinds {
		switch {
		case k.Access != rights.Use || k.Resource == rights.Keys:
		case k.IsTree:
			for _, path := range k.In(held) {
				if readsTree(r, path) && !readsTree(both, path) {
					k.Add(&both, path)
				}
			}
		default:
			readable := common(r.Readable(k.Resource), held.Readable(k.Resource))
			k.Add(&both, uncovered(readable, both.Readable(k.Resource))...)
		}
	}
	return both
}

// commonKeys returns the single keys that one side names, and the other gives by name or through a prefix.
func (s *session) commonKeys(ctx context.Context, r, held rights.Set) map[string]string {
	keys := maps.Clone(r.Keys)
	maps.DeleteFunc(keys, func(key, _ string) bool {
		return held.Keys[key] == "" && !s.isBelow(ctx, key, held.UsablePrefixes())
	})
	added := rights.Set{KeyPrefixes: uncovered(r.KeyPrefixes, held.KeyPrefixes)}
	for key, kind := range held.Keys {
		if keys[key] == "" && s.isBelow(ctx, key, added.UsablePrefixes()) {
			keys[key] = kind
		}
	}
	return keys
}

// readsTree reports whether the rights allow reading a parameter and all parameters below it.
func readsTree(r rights.Set, path string) bool {
	return len(uncovered(rights.Trees(path), r.Readable(rights.Parameters))) == 0
}

// common returns the entries for what both lists allow. It takes from held only what the entries of wanted leave out.
func common(wanted, held []string) []string {
	entries := covered(wanted, held)
	return append(entries, uncovered(covered(held, wanted), entries)...)
}

func covered(entries, by []string) []string {
	return filter(entries, func(entry string) bool { return isCovered(entry, by) })
}

func uncovered(entries, by []string) []string {
	return filter(entries, func(entry string) bool { return !isCovered(entry, by) })
}

// isCovered reports whether a list has an entry itself, a prefix of it or, for a secret's ARN, the secret's name.
func isCovered(entry string, by []string) bool {
	byName := secretSuffix.ReplaceAllString(entry, rights.AnySuffix)
	return slices.ContainsFunc(by, func(wider string) bool { return wider == entry || wider == byName || covers(wider, entry) })
}
