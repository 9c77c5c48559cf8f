package migratecmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A survey has the principals in the policies of all the source's usable keys, by their names in lower case.
// It covers the keys that a run does not select, because a placeholder or an application serves later runs too.
type survey map[string][]surveyed

type surveyed struct {
	principal
	// namedBy is one of the keys whose policies have the principal.
	namedBy string
	// deniedBy is a key whose policy restricts the principal, unless its pair does that under another name.
	deniedBy string
}

func (s survey) named(name string) []surveyed { return s[strings.ToLower(name)] }

// add keeps one entry for each principal.
func (s survey) add(found surveyed) {
	name := strings.ToLower(found.name)
	i := slices.IndexFunc(s[name], func(other surveyed) bool { return other.principal == found.principal })
	if i < 0 {
		s[name] = append(s[name], found)
		return
	}
	s[name][i].deniedBy = cmp.Or(s[name][i].deniedBy, found.deniedBy)
}

// survey reads the policies when it is first called.
func (k *keyPlan) survey(ctx context.Context) (survey, error) {
	return k.surveyed.do(func() (survey, error) {
		arns := slices.Sorted(maps.Keys(k.pairs.Source))
		lists, err := kmsclient.ReadEach(workers, arns, func(arn string) ([]surveyed, error) { return k.surveyKey(ctx, arn) })
		all := survey{}
		for _, found := range slices.Concat(lists...) {
			all.add(found)
		}
		return all, err
	})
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
	rewritten, err := k.rewrittenInPair(ctx, arn, p)
	name := k.newEntry(arn).Source
	for _, u := range p.uses() {
		if !u.isPrincipal || accountOf(u.arn) != accountOf(arn) {
			continue
		}
		found := surveyed{principal: u.principal, namedBy: name}
		if u.isRestricted && !slices.Contains(rewritten, u.principal) {
			found.deniedBy = name
		}
		all = append(all, found)
	}
	return all, err
}

// rewrittenInPair returns the principals of a key's policy that its pair's policy does not have, if it has a pair.
func (k *keyPlan) rewrittenInPair(ctx context.Context, arn string, p policy) ([]principal, error) {
	pair, err := k.pairs.Of(arn)
	if err != nil {
		return nil, nil
	}
	ofPair, err := k.target.keyPolicy(ctx, pair)
	if affectsAll(err) {
		return nil, err
	}
	if err != nil {
		return nil, nil
	}
	kept := ofPair.principals()
	return slices.DeleteFunc(p.principals(), func(named principal) bool { return slices.Contains(kept, named) }), nil
}
