package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A writer changes one secret or parameter of the target.
type writer interface {
	// create stores one version, and returns it. It fails if the name exists.
	create(ctx context.Context, from *item, tags []tag) (version, error)
	// complete adds the versions and labels that the copy lacks.
	complete(ctx context.Context, from, to *item) error
	// overwrite adds a current version with its labels.
	overwrite(ctx context.Context, v version, to *item) error
	tag(ctx context.Context, t tag) error
	// finish removes what marks the copy as unfinished.
	finish(ctx context.Context, from, to *item) error
}

var errChanged = errors.New("it has changed since the plan was made")

func (e *entry) samePlan(other *entry) bool {
	return e.Status == other.Status && e.Reason == other.Reason && e.TargetARN == other.TargetARN &&
		e.basis == other.basis && e.unsynced == other.unsynced && slices.Equal(e.NotCopied, other.NotCopied)
}

// copy carries out an entry. It reads both sides again, because the plan keeps no values.
func (m *migration) copy(ctx context.Context, e *entry) error {
	planned := *e
	from, to, err := m.examine(ctx, e)
	if err != nil {
		return err
	}
	if !e.samePlan(&planned) {
		return errChanged
	}
	var w writer = &secretWriter{store: m.target, entry: e, arn: e.TargetARN, isOwned: to != nil && to.owner != ""}
	if e.Kind == kindParameter {
		w = &parameterWriter{store: m.target, entry: e}
	}
	if to == nil {
		err = m.create(ctx, w, e, from)
	} else {
		err = m.update(ctx, w, e, from, to)
	}
	if err != nil {
		return err
	}
	return m.verify(ctx, w, e, from)
}

func (m *migration) create(ctx context.Context, w writer, e *entry, from *item) error {
	oneWrite := len(from.versions) == 1 && containsAll([]string{labelCurrent}, from.versions[0].labels)
	var marks []tag
	if !oneWrite {
		marks = []tag{unfinished}
	}
	tags := slices.Concat(from.tags, []tag{e.origin}, marks)
	first, err := w.create(ctx, from, tags[:min(len(tags), maxTags)])
	if kmsclient.CauseOf(err) == kmsclient.AccessDenied && from.hasRoomFor(originKey) {
		first, err = w.create(ctx, from, slices.Concat(from.tags, marks))
		if err == nil {
			m.noteUntagged(e, originKey)
		}
	}
	e.outdated = !first.current && kmsclient.OutcomeOf(err) != kmsclient.Refused
	if err != nil || oneWrite {
		return err
	}
	return w.complete(ctx, from, &item{versions: []version{first}})
}

// update records the source first, so that none of its values is in a copy that another source may overwrite.
func (m *migration) update(ctx context.Context, w writer, e *entry, from, to *item) error {
	if to.origin() != e.origin.Value && to.hasRoomFor(originKey) {
		if err := m.recordOrigin(ctx, w, e, from, to); err != nil {
			return err
		}
	}
	if e.withHistory && !to.isUnfinished() && len(to.tags)+1 < maxTags { // the source's tag may have been added
		if err := w.tag(ctx, unfinished); err != nil {
			return err
		}
	}
	switch {
	case e.withHistory:
		return w.complete(ctx, from, to)
	case e.Versions > 0:
		return w.overwrite(ctx, from.current(), to)
	}
	return nil
}

// verify reads back what was written.
func (m *migration) verify(ctx context.Context, w writer, e *entry, from *item) error {
	errDiffers := errors.New("the copy differs from the source when it is read back")
	to, err := m.target.get(ctx, e.Kind, e.Target)
	if err != nil || to == nil {
		return cmp.Or(err, errDiffers)
	}
	e.outdated = !to.current().sameValue(from.current())
	missing, completable := missingVersions(e.Kind, from, to)
	hasHistory := completable && len(missing) == 0 && to.isCopyOf(from)
	if e.outdated || (e.withHistory && !hasHistory) {
		return errDiffers
	}
	if to.isUnfinished() {
		if err := w.finish(ctx, from, to); err != nil {
			return err
		}
		to.tags = slices.DeleteFunc(to.tags, func(t tag) bool { return t == unfinished })
	}
	if err := m.recordSync(ctx, w, e, from, to); err != nil {
		return err
	}
	if e.writes() {
		e.Status, e.TargetARN = statusCopied, to.arn
	}
	return nil
}
