package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

// examinePair checks a pair that exists. Someone may have chosen it because the source key is unreadable.
func (k *keyPlan) examinePair(ctx context.Context, e *entry) (c keyCopy, err error) {
	pair, err := k.target.describeKey(ctx, e.TargetARN)
	if err != nil {
		return c, err
	}
	if pair.unusable() != "" {
		return c, fmt.Errorf("its pair %s: make that key usable, or remove the tag %s", pair.unusable(), transfer.PairTag)
	}
	e.Status = statusUnchanged
	if c.policy, err = k.comparePolicies(ctx, e); err != nil {
		return c, err
	}
	if err := cmp.Or(k.compareTags(ctx, e), k.noteGrants(ctx, e)); err != nil {
		return c, err
	}
	missing := k.compareAliases(e)
	if k.isWayBack(e) { // the way back changes no key that the migration has not tagged
		e.NotCopied = append(e.NotCopied, missing...)
		return c, nil
	}
	c.aliases = missing
	if pair.unusual() == "" {
		c.rotationDays, err = k.missingRotation(ctx, e)
	}
	if c.rotationDays > 0 {
		missing = append([]string{"rotation"}, missing...)
	}
	if len(missing) > 0 {
		e.Status = statusResume
		e.remark("its pair gets " + strings.Join(missing, ", "))
	}
	return c, err
}

// isWayBack reports whether a key's pair is the original.
func (k *keyPlan) isWayBack(e *entry) bool { return k.pairs.Target[e.TargetARN].CopyOf != e.SourceARN }

// comparePolicies marks a pair with different policies, and returns the source's.
func (k *keyPlan) comparePolicies(ctx context.Context, e *entry) (policy, error) {
	from, fromErr := k.source.keyPolicy(ctx, e.SourceARN)
	to, toErr := k.target.keyPolicy(ctx, e.TargetARN)
	switch err := cmp.Or(fromErr, toErr); {
	case affectsAll(err):
		return from, err
	case err != nil:
		e.remark("the policies may differ: one is unreadable")
		return from, nil
	}
	if !k.isWayBack(e) {
		k.checkDenies(ctx, e, e.TargetARN, to)
		k.noteConditions(e, "its pair's policy", to)
	}
	c := k.compare(ctx, from, to)
	if sameKeyPolicy(e.SourceARN, c.from, e.TargetARN, c.to) {
		return from, nil
	}
	e.remark("the policies differ")
	e.otherPolicy = true
	for _, r := range c.unreplaced {
		e.remark("its pair's should name " + resourceOf(r.Target) + " in place of " + resourceOf(r.Source))
	}
	if k.lacksDeny(ctx, e.SourceARN, from, to) {
		e.stricterPolicy = "the policy of its key " + e.Source
	}
	return from, nil
}

// compareTags marks a pair that is known to lack a tag, on which an IAM policy's Deny may depend.
func (k *keyPlan) compareTags(ctx context.Context, e *entry) error {
	from, fromErr := k.source.keyTags(ctx, e.SourceARN)
	to, toErr := k.target.keyTags(ctx, e.TargetARN)
	from = slices.DeleteFunc(from, func(t transfer.KeyTag) bool { return reservedTag.MatchString(t.TagKey) })
	switch err := cmp.Or(fromErr, toErr); {
	case affectsAll(err):
		return err
	case err == nil && !containsAll(to, from):
		e.remark("its pair lacks some of its tags")
	}
	return nil
}

// compareAliases warns of the aliases that have moved on either side, and returns those that the target lacks.
func (k *keyPlan) compareAliases(e *entry) (missing []string) {
	for _, name := range slices.Concat(k.sourceNames.aliasesOf[e.SourceARN], k.targetNames.aliasesOf[e.TargetARN]) {
		switch from, to := k.sourceNames.resolve(name), k.targetNames.resolve(name); {
		case to == "":
			missing = append(missing, name)
		case to != e.TargetARN:
			e.remark(name + " names another key in the target, and is not moved")
		case from != "" && from != e.SourceARN:
			e.remark(name + " names another key in the source, and is not moved")
		}
	}
	return missing
}

// missingRotation returns the source key's period if its pair is known not to rotate, and otherwise 0.
func (k *keyPlan) missingRotation(ctx context.Context, e *entry) (int, error) {
	from, fromErr := k.source.rotationDays(ctx, e.SourceARN)
	to, toErr := k.target.rotationDays(ctx, e.TargetARN)
	switch err := cmp.Or(fromErr, toErr); {
	case affectsAll(err):
		return 0, err
	case err != nil || to > 0:
		return 0, nil
	}
	return from, nil
}
