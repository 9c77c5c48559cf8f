package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/text/safetext"
)

// examineExisting decides about a name that the target has.
func (m *migration) examineExisting(ctx context.Context, e *entry, from, to *item) error {
	e.TargetARN = to.arn
	e.withHistory = false
	changed := changeSinceSync(from, to)
	otherKey, err := m.hasOtherKey(ctx, from, to)
	upToDate := to.current().sameValue(from.current()) && !otherKey
	switch {
	case err != nil:
		return err
	case to.deleted:
		return errors.New("the target is scheduled for deletion: run kmsd secret undelete, or wait until it is deleted")
	case m.Update && changed == changeAtTarget && !upToDate && !to.isUnfinished():
		e.Status, e.Versions, e.Reason = statusSkipped, 0, "only the target has changed"
		return nil
	case otherKey && !m.keyFollowsSource(e, from, to, changed):
		return fmt.Errorf("the target exists under another key, %s: move it to the key that a new copy would get, or copy this name alone:%s %s",
			to.key, safetext.NewCommand("").Flag("--key", to.key), m.source.argumentsFor(e))
	case upToDate && !to.isUnfinished():
		e.Status, e.Versions = statusUnchanged, 0
		canTag := !to.replica && to.owner == ""
		e.unsynced = m.Update && !isSynced(from, to) && canTag && m.checkOrigin(e, from, to) == nil
		if !to.isCopyOf(from) {
			e.remark("the target's history, labels or tags differ")
		}
		return nil
	case to.replica:
		return errors.New("the target is a replica")
	}
	if err := m.checkOrigin(e, from, to); err != nil {
		return err
	}
	if to.isUnfinished() {
		e.outdated = !upToDate
		return m.examineUnfinished(e, from, to)
	}
	// A copy with the most tags had no room for the one that marks it as unfinished.
	e.outdated = len(to.tags) == maxTags && from.startsWith(to)
	if e.Kind == kindParameter && to.current().typ != from.current().typ && !e.outdated {
		return fmt.Errorf("the target exists as a %s", to.current().typ)
	}
	return m.examineDifferent(e, from, to, changed)
}

// examineDifferent decides whether the source's value replaces another one.
func (m *migration) examineDifferent(e *entry, from, to *item, changed change) error {
	remedy := "to take the source's value, copy this name alone, without --update: --overwrite " + m.source.argumentsFor(e)
	switch {
	case m.Overwrite:
		e.planOverwrite(from, to)
		if m.fillsPlaceholder(e, from, to) {
			e.Versions = len(from.versions)
			e.withHistory = true
		}
		if changed == changeAtTarget {
			e.remark("the target's value is newer: --update keeps it")
		} else if changed == changeAtBoth {
			e.remark("the target has changed too, and may be newer: --update keeps it")
		}
	case len(to.versions) == 0:
		return errors.New("the target exists without a value: " + remedy)
	case !m.Update:
		return errors.New("the target has another value: --update copies what only the source has changed, --overwrite adds a version in any case, and --prefix makes a separate copy")
	case changed == changeAtSource:
		e.planOverwrite(from, to)
		e.Status = statusUpdate
	case changed == changeAtBoth:
		return errors.New("both sides have changed: " + remedy)
	default:
		return fmt.Errorf("the target has another value, and no tag %s shows which side has changed: %s", syncedKey, remedy)
	}
	return nil
}

// fillsPlaceholder reports whether the target is a secret that was created for its policy, and gets the whole history.
func (m *migration) fillsPlaceholder(e *entry, from, to *item) bool {
	wasInterrupted := to.isUnfinished() && from.hasValue(to.current())
	isPlaceholder := e.Kind == kindSecret && (len(to.versions) == 0 || wasInterrupted)
	return isPlaceholder && m.keys != nil && m.Overwrite && containsAll(to.tags, from.tags)
}

func (e *entry) planOverwrite(from, to *item) {
	e.Status, e.Versions = statusOverwrite, 1
	switch {
	case to.origin() != "" && to.origin() != e.origin.Value:
		e.remark("the target is a copy of " + to.origin())
	case to.origin() == "" && lastSync(from, to).number == 0:
		e.remark("the target names no source: check that it is not another one's copy")
	}
	if !containsAll(to.tags, from.tags) {
		e.remark("the target lacks tags of the source, on which a Deny may depend")
	}
	if to.mayHavePolicy() {
		e.remark("the target keeps its resource policy")
	}
}

// examineUnfinished completes the history if it can, and otherwise adds the current value.
func (m *migration) examineUnfinished(e *entry, from, to *item) error {
	difference := resumeObstacle(from, to)
	if m.fillsPlaceholder(e, from, to) {
		difference = ""
	}
	if e.Kind == kindParameter && e.outdated && len(to.versions) == maxVersions {
		difference = "its oldest version, which a new one would displace"
	}
	missing, completable := missingVersions(e.Kind, from, to)
	switch {
	case difference != "" && !m.Overwrite:
		return fmt.Errorf("the target is an unfinished copy, and differs in %s: --overwrite finishes it with the source's current value", difference)
	case difference != "":
		e.planOverwrite(from, to)
	case completable:
		e.Status, e.Versions = statusResume, len(missing)
		e.withHistory = true
		return nil
	default:
		e.Status, e.Versions = statusResume, 1
	}
	if !e.outdated {
		e.Versions = 0
	}
	e.NotCopied = append(e.NotCopied, "the rest of the history")
	return nil
}

// resumeObstacle returns "" if an unfinished copy gives nobody more access than a new one would, and
// serves one of the source's values.
func resumeObstacle(from, to *item) string {
	tags := slices.DeleteFunc(slices.Clone(to.tags), func(t tag) bool { return t == unfinished || t.describesCopy() })
	switch {
	case len(tags) != len(from.tags) || !containsAll(tags, from.tags):
		return "its tags"
	case !from.hasValue(to.current()):
		return "its value"
	}
	return cmp.Or(to.omitted...)
}

// missingVersions returns the versions that an unfinished copy lacks, and whether they can still be added.
func missingVersions(kind string, from, to *item) (missing []version, completable bool) {
	switch {
	case kind == kindSecret:
		return slices.DeleteFunc(slices.Clone(from.versions), to.hasVersion), true
	case from.startsWith(to):
		return from.versions[len(to.versions):], true
	}
	return nil, false
}

// hasOtherKey reports whether the target is encrypted under another key than a new copy would be.
func (m *migration) hasOtherKey(ctx context.Context, from, to *item) (bool, error) {
	want := from.current().targetKey
	switch {
	case to.key == "" || to.key == want:
		return false, nil
	case m.keys != nil:
		return m.keys.targetNames.resolve(to.key) != want, nil
	}
	key, err := m.target.describeKey(ctx, to.key)
	if affectsAll(err) {
		return false, err
	}
	return key.Arn != want, nil
}

// keyFollowsSource reports whether a parameter's key differs only because a later version at the source has
// another one. No other key of the target ever changes.
func (m *migration) keyFollowsSource(e *entry, from, to *item, changed change) bool {
	if m.keys == nil || e.Kind != kindParameter {
		return false
	}
	key := m.keys.targetNames.resolve(to.key)
	wasCopied := slices.ContainsFunc(from.versions, func(v version) bool { return v.targetKey == key && v.sameValue(to.current()) })
	mayBeUnfinished := to.isUnfinished() || len(to.tags) == maxTags
	return changed == changeAtSource || (wasCopied && mayBeUnfinished)
}
