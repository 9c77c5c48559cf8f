package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// pairToCreate stands for the ARN of a pair that is only planned.
const pairToCreate = "PAIR-OF-ITS-KEY"

// assign gives each encrypted version the pair of the key that it really has, and leaves out the older
// versions for which that is unknown. The key's name is no proof, because it may be an alias that has moved.
func (k *keyPlan) assign(ctx context.Context, e *entry, from *item) error {
	var kept []version
	var used []string
	dates := aliasDates{}
	e.keys = nil
	for _, v := range from.versions {
		if v.isEncrypted() {
			name := from.key
			if e.Kind == kindParameter {
				name = v.keys[0]
			}
			key, err := k.provenKey(ctx, name, v, dates)
			switch {
			case err != nil:
				return err
			case key == "" && v.current:
				return fmt.Errorf("its value may be under another key than the one that %s names today: save the %s again at the source, best with a key's ARN", name, e.Kind)
			case key == "":
				from.omit("version %s (it may be under another key)", v.id)
				continue
			}
			if v.targetKey, err = k.pairOf(ctx, e, key); err != nil {
				return err
			}
			used = append(used, key)
		}
		kept = append(kept, v)
	}
	from.versions = kept
	e.basis = fmt.Sprint(slices.Compact(used))
	return nil
}

// aliasDates has, for one item, when each of its aliases got its key. The zero time means that this is unknown.
type aliasDates map[string]time.Time

// provenKey returns the key that name stands for today, or "" unless the version is certainly under it.
func (k *keyPlan) provenKey(ctx context.Context, name string, v version, dates aliasDates) (string, error) {
	key, err := k.resolveSource(ctx, name)
	if err != nil || key == "" {
		return "", err
	}
	for _, recorded := range v.keys {
		if k.sourceNames.resolve(recorded) != key {
			continue
		}
		if isManaged(key) || !strings.Contains(recorded, "alias/") {
			return key, nil
		}
		if _, known := dates[recorded]; !known {
			if dates[recorded], err = k.aliasDate(ctx, recorded, key); err != nil {
				return "", err
			}
		}
		if since := dates[recorded]; !since.IsZero() && !v.saved.Before(since) {
			return key, nil
		}
	}
	return "", nil
}

// resolveSource also resolves the alias of another account.
func (k *keyPlan) resolveSource(ctx context.Context, name string) (string, error) {
	if key := k.sourceNames.resolve(name); key != "" || accountOf(name) == "" {
		return key, nil
	}
	key, err := k.source.describeKey(ctx, name)
	if affectsAll(err) {
		return "", err
	}
	return key.Arn, nil
}

// aliasDate asks the source again, because the alias may have moved while a long migration runs.
func (k *keyPlan) aliasDate(ctx context.Context, name, keyARN string) (time.Time, error) {
	aliases, err := k.source.listAliases(ctx, input{"KeyId": keyARN})
	for _, a := range aliases {
		if a.AliasName == name || a.AliasArn == name {
			return a.LastUpdatedDate.Time, nil
		}
	}
	return time.Time{}, err
}

// pairOf returns the target's key for a version of the value e, and passes on that key's entry and its stricterPolicy.
func (k *keyPlan) pairOf(ctx context.Context, e *entry, key string) (string, error) {
	if key == defaultSecretKey || key == defaultParameterKey {
		return key, nil
	}
	if isManaged(key) {
		return "", fmt.Errorf("its key %s belongs to another service of AWS: copy it with --key", key)
	}
	pair, err := k.add(ctx, key)
	if err != nil {
		return "", err
	}
	if !pair.isUsableKey() {
		return "", fmt.Errorf("it needs the key %s (%s)", pair.Source, pair.Status)
	}
	e.stricterPolicy = cmp.Or(e.stricterPolicy, pair.stricterPolicy)
	if !slices.Contains(e.keys, pair) {
		e.keys = append(e.keys, pair)
	}
	return cmp.Or(pair.TargetARN, pairToCreate), nil
}

// addKeysOf plans the keys that a value names, without reading the value.
func (k *keyPlan) addKeysOf(ctx context.Context, e *entry) error {
	names, err := k.source.keysOf(ctx, e)
	if err != nil {
		return err
	}
	for _, name := range names {
		key, err := k.resolveSource(ctx, name)
		if key != "" && !isManaged(key) {
			_, err = k.add(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
