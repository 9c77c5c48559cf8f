package accesscmd

import (
	"context"
	"maps"
	"slices"
)

// intersect returns the rights that both r and held give. It prefers the entries of r, so the result is r itself if held
// covers all of them.
func (r rights) intersect(ctx context.Context, s *session, held rights) rights {
	both := r
	both.Keys = r.commonKeys(ctx, s, held)
	both.KeyPrefixes = common(r.KeyPrefixes, held.KeyPrefixes)
	both.CreateKeys = common(r.CreateKeys, held.CreateKeys)

	// Writing includes reading, so a value that only one side may write stays readable.
	both.WriteSecrets = common(r.WriteSecrets, held.WriteSecrets)
	both.Secrets = covered(r.Secrets, held.allSecrets())
	readable := common(r.allSecrets(), held.allSecrets())
	both.Secrets = append(both.Secrets, uncovered(readable, both.allSecrets())...)

	both.WriteParameters = common(r.WriteParameters, held.WriteParameters)
	both.ReadParameters = covered(r.ReadParameters, held.allParameters())
	both.Paths = filter(r.Paths, held.readsTree)
	for _, path := range held.Paths {
		if r.readsTree(path) && !both.readsTree(path) {
			both.Paths = append(both.Paths, path)
		}
	}
	readable = common(r.allParameters(), held.allParameters())
	both.ReadParameters = append(both.ReadParameters, uncovered(readable, both.allParameters())...)
	return both
}

// commonKeys returns the single keys that one side names, and the other gives by name or through a prefix.
func (r rights) commonKeys(ctx context.Context, s *session, held rights) map[string]string {
	keys := maps.Clone(r.Keys)
	maps.DeleteFunc(keys, func(key, _ string) bool {
		return held.Keys[key] == "" && !s.isBelow(ctx, key, held.prefixesOfKeys())
	})
	added := rights{KeyPrefixes: uncovered(r.KeyPrefixes, held.KeyPrefixes)}
	for key, kind := range held.Keys {
		if keys[key] == "" && s.isBelow(ctx, key, added.prefixesOfKeys()) {
			keys[key] = kind
		}
	}
	return keys
}

// readsTree reports whether the rights allow reading a parameter and all parameters below it.
func (r rights) readsTree(path string) bool {
	return len(uncovered(trees([]string{path}), r.allParameters())) == 0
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
	byName := secretSuffix.ReplaceAllString(entry, anySuffix)
	return slices.ContainsFunc(by, func(wider string) bool { return wider == entry || wider == byName || covers(wider, entry) })
}
