package migratecmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

// A survey has the principals in the policies of all the source's usable keys, by their names in lower case.
// It covers the keys that a run does not select, because a placeholder or an application serves later runs too.
type survey map[string][]surveyed

type surveyed struct {
	principal
	// deniedBy names a key that has no pair yet, if its policy restricts the principal.
	deniedBy string
}

func (s survey) named(name string) []surveyed { return s[strings.ToLower(name)] }

// survey reads the policies when it is first called.
func (k *keyPlan) survey(ctx context.Context) (survey, error) {
	k.surveyOnce.Do(func() {
		arns := slices.Sorted(maps.Keys(k.pairs.Source))
		var lists [][]surveyed
		lists, k.surveyErr = kmsclient.ReadEach(workers, arns, func(arn string) ([]surveyed, error) { return k.surveyKey(ctx, arn) })
		k.surveyed = survey{}
		for _, found := range slices.Concat(lists...) {
			name := strings.ToLower(found.name)
			if !slices.Contains(k.surveyed[name], found) {
				k.surveyed[name] = append(k.surveyed[name], found)
			}
		}
	})
	return k.surveyed, k.surveyErr
}

// surveyKey leaves out a key that is unreadable, since that cannot be copied either.
func (k *keyPlan) surveyKey(ctx context.Context, arn string) (all []surveyed, err error) {
	if isManaged(k.sourceNames.resolve(arn)) {
		return nil, nil
	}
	p, err := k.source.keyPolicy(ctx, arn)
	var key keyMetadata
	if len(p.principals()) > 0 {
		key, err = k.source.describeKey(ctx, arn)
	}
	if affectsAll(err) {
		return nil, err
	}
	if key.unusable() != "" {
		return nil, nil
	}
	_, pairErr := k.pairs.Of(arn)
	for _, u := range p.uses() {
		if !u.isPrincipal || accountOf(u.arn) != accountOf(arn) {
			continue
		}
		found := surveyed{principal: u.principal}
		if u.isRestricted && pairErr != nil {
			found.deniedBy = k.newEntry(arn).Source
		}
		all = append(all, found)
	}
	return all, nil
}
