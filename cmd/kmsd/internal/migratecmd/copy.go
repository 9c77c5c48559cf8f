package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// A writer changes one secret or parameter of the target.
type writer interface {
	// create stores the first version, and fails if the name exists.
	create(ctx context.Context, from *item, tags []tag) error
	add(ctx context.Context, v version) error
	// label gives the version at an index its labels.
	label(ctx context.Context, index int, v version) error
	// overwrite adds a current version with its labels.
	overwrite(ctx context.Context, v version) error
	// finish removes the tag unfinished.
	finish(ctx context.Context, from, to *item) error
}

// copy carries out an entry. It reads both sides again, because the plan keeps no values.
func (m *migration) copy(ctx context.Context, e *entry) error {
	planned := *e
	from, to, err := m.examine(ctx, e)
	if err != nil {
		return err
	}
	if e.Status != planned.Status || e.Reason != planned.Reason || e.TargetARN != planned.TargetARN || !slices.Equal(e.NotCopied, planned.NotCopied) {
		return errors.New("it has changed since the plan was made")
	}
	var w writer = &secretWriter{m.target, e.Target, e.TargetARN, m.key}
	if e.Kind == kindParameter {
		w = &parameterWriter{store: m.target, name: e.Target, key: m.key}
	}
	switch e.Status {
	case statusCreate:
		err = create(ctx, w, from)
	case statusResume:
		err = addVersions(ctx, w, from, len(to.versions))
	case statusOverwrite:
		err = w.overwrite(ctx, from.current())
	}
	if err != nil {
		return err
	}
	return m.verify(ctx, w, e, from)
}

func create(ctx context.Context, w writer, from *item) error {
	if len(from.versions) == 1 && containsAll([]string{labelCurrent}, from.versions[0].labels) {
		return w.create(ctx, from, from.tags)
	}
	tags := from.tags
	if len(tags) < maxTags { // otherwise an interrupted copy counts as somebody else's
		tags = append(slices.Clip(tags), unfinished)
	}
	if err := w.create(ctx, from, tags); err != nil {
		return err
	}
	return addVersions(ctx, w, from, 1)
}

// addVersions writes the versions that the target lacks, and then all labels.
func addVersions(ctx context.Context, w writer, from *item, has int) error {
	for _, v := range from.versions[has:] {
		if err := w.add(ctx, v); err != nil {
			return err
		}
	}
	for _, current := range []bool{true, false} { // moving AWSCURRENT also moves AWSPREVIOUS
		for i, v := range from.versions {
			if v.current != current || len(v.labels) == 0 {
				continue
			}
			if err := w.label(ctx, i, v); err != nil {
				return err
			}
		}
	}
	return nil
}

// verify reads back what was written.
func (m *migration) verify(ctx context.Context, w writer, e *entry, from *item) error {
	to, err := m.target.get(ctx, e.Kind, e.Target)
	if err != nil || to == nil || !to.current().sameValue(from.current()) || e.Status != statusOverwrite && !to.isCopyOf(from) {
		return cmp.Or(err, errors.New("the copy differs from the source when it is read back"))
	}
	if e.Status != statusOverwrite && to.isUnfinished() {
		if err := w.finish(ctx, from, to); err != nil {
			return err
		}
	}
	e.Status, e.TargetARN = statusCopied, to.arn
	return nil
}
