package migratecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// A keyPlan finds or creates the pair of each source key, in a migration without --key.
type keyPlan struct {
	source                   *awsSource
	target                   *store
	targetFlags              string // for suggested commands
	renamesValues            bool
	pairs                    *transfer.Pairs
	sourceNames, targetNames keyNames
	// hiddenKey is a key of the target without an alias whose tags are unreadable. It may be any key's pair.
	hiddenKey  string
	identities *directory
	surveyed   *once[survey]

	mu      sync.Mutex
	planned map[string]*plannedKey // by the source's ARN
}

// A plannedKey is examined by the first worker that needs it.
type plannedKey struct {
	entry
	examined chan struct{}
}

// load reads the keys and aliases of both sides.
func (k *keyPlan) load(ctx context.Context) (err error) {
	if k.pairs, err = transfer.ReadPairs(ctx, k.source.call, k.target.call); err != nil {
		return err
	}
	if k.sourceNames, err = k.source.readKeyNames(ctx, k.pairs.Source); err != nil {
		return err
	}
	if k.targetNames, err = k.target.readKeyNames(ctx, k.pairs.Target); err != nil {
		return err
	}
	k.identities = newDirectory(k.target)
	k.hiddenKey = ""
	for arn, key := range k.pairs.Target {
		if key.Hidden && len(k.targetNames.aliasesOf[arn]) == 0 {
			k.hiddenKey = max(k.hiddenKey, arn)
		}
	}
	return nil
}

// add puts a source key into the plan, and returns its entry. It fails only if all entries would.
func (k *keyPlan) add(ctx context.Context, arn string) (*entry, error) {
	k.mu.Lock()
	key, isKnown := k.planned[arn]
	if !isKnown {
		key = &plannedKey{entry: k.newEntry(arn), examined: make(chan struct{})}
		k.planned[arn] = key
	}
	k.mu.Unlock()
	if !isKnown {
		if _, err := k.examine(ctx, &key.entry); err != nil {
			key.fail(statusRefused, err)
		}
		close(key.examined)
	}
	<-key.examined
	if key.Status == statusRefused && affectsAll(key.cause) {
		return nil, key.cause
	}
	return &key.entry, nil
}

func (k *keyPlan) newEntry(arn string) entry {
	name := cmp.Or(cmp.Or(k.sourceNames.aliasesOf[arn]...), keyID(arn))
	return entry{Kind: kindKey, Source: name, SourceARN: arn}
}

// selected returns the keys that the prefix selects by their aliases, whether or not a value needs them.
func (k *keyPlan) selected() (entries []*entry) {
	if k.source.only != "" && k.source.only != onlyKeys {
		return nil
	}
	prefix := strings.TrimPrefix(k.source.prefix, "/")
	for arn := range k.pairs.Source {
		isSelected := prefix == "" || slices.ContainsFunc(k.sourceNames.aliasesOf[arn], k.source.selectsAlias)
		if isSelected && !isManaged(k.sourceNames.resolve(arn)) {
			entries = append(entries, new(k.newEntry(arn)))
		}
	}
	return entries
}

// planKeys adds the selected keys to those that the values need, and returns all their entries.
func (m *migration) planKeys(ctx context.Context) (entries []*entry, err error) {
	err = m.each(ctx, "Checked", statusRefused, m.keys.selected(), func(ctx context.Context, e *entry) error {
		_, err := m.keys.add(ctx, e.SourceARN)
		return err
	})
	for _, key := range m.keys.planned {
		entries = append(entries, &key.entry)
	}
	slices.SortFunc(entries, byName)
	return entries, err
}
