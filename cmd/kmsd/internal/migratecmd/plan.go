package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

func (m *migration) plan(ctx context.Context) ([]*entry, error) {
	if m.keys == nil {
		return m.planValues(ctx)
	}
	if err := m.keys.load(ctx); err != nil {
		return nil, err
	}
	values, err := m.planValues(ctx)
	if err != nil {
		return nil, err
	}
	keys, err := m.planKeys(ctx)
	entries := append(keys, values...)
	withdrawPlaceholders(entries)
	return entries, err
}

func (m *migration) copiesOnlyKeys() bool { return m.keys != nil && m.keys.source.only == onlyKeys }

func (m *migration) planValues(ctx context.Context) ([]*entry, error) {
	entries, err := m.source.list(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(entries, byName)
	entries = slices.CompactFunc(entries, func(a, b *entry) bool { return byName(a, b) == 0 }) // pages can overlap
	if m.copiesOnlyKeys() {
		err = m.each(ctx, "Checked", statusRefused, entries, m.keys.addKeysOf)
		return where(entries, func(e *entry) bool { return e.Status == statusRefused }), err
	}
	err = m.each(ctx, "Checked", statusRefused, entries, func(ctx context.Context, e *entry) (err error) {
		if e.Target = targetName(e.Kind, m.Prefix, e.Source); e.Status == "" {
			_, _, err = m.examine(ctx, e)
		}
		return err
	})
	refuseCollisions(entries)
	if err != nil || !m.Update {
		return entries, err
	}
	gone, err := m.planGone(ctx, entries)
	return append(entries, gone...), err
}

func refuseCollisions(entries []*entry) {
	first := map[[2]string]*entry{}
	for _, e := range entries {
		name := [2]string{e.Kind, e.Target}
		if e.Kind == kindParameter {
			name[1] = strings.TrimPrefix(e.Target, "/")
		}
		switch other := first[name]; {
		case e.Status == statusSkipped || errors.Is(e.cause, errDeletedInSource):
		case other == nil:
			first[name] = e
		default:
			e.fail(statusRefused, fmt.Errorf("%q has the same target name", other.Source))
			other.fail(statusRefused, fmt.Errorf("%q has the same target name", e.Source))
		}
	}
}

// examine reads both sides and sets the entry's status, or returns why it is refused. to is nil for a new name.
func (m *migration) examine(ctx context.Context, e *entry) (from, to *item, err error) {
	switch from, err = m.source.read(ctx, e); {
	case err != nil:
		return nil, nil, err
	case from == nil || from.deleted:
		return nil, nil, m.examineDeleted(ctx, e)
	case from.current().value == "":
		e.Status, e.Reason = statusSkipped, "it has no value"
		return nil, nil, nil
	case from.isUnfinished():
		return nil, nil, errors.New("the source is itself an unfinished copy")
	}
	from.omitInvalidTags()
	if m.keys == nil {
		m.assignOneKey(e, from)
	} else if err := m.keys.assign(ctx, e, from); err != nil {
		return nil, nil, err
	}
	if !from.hasRoomFor(originKey) {
		from.omit("tag %q (more than %d tags)", originKey, maxTags)
	}
	e.origin = originTag(from.location)
	e.withHistory = true
	e.Reason = ""
	e.Status, e.Versions, e.NotCopied = statusCreate, len(from.versions), from.omitted
	if err := checkName(e.Kind, e.Target, m.target.client.Region()); err != nil {
		return nil, nil, err
	}
	to, err = m.target.get(ctx, e.Kind, e.Target)
	if err == nil && m.keys != nil {
		err = m.keys.checkResourcePolicy(ctx, e, from, to)
	}
	if err == nil && to != nil {
		err = m.examineExisting(ctx, e, from, to)
	}
	if err == nil && m.Update && e.writes() && e.stricterPolicy != "" {
		err = fmt.Errorf("%s has a Deny that the target lacks: add it there, or copy this name anyway, without --update: --overwrite %s",
			e.stricterPolicy, m.source.argumentsFor(e))
	}
	if err == nil && m.keys != nil && e.writes() {
		m.keys.noteValueConditions(e, from, to)
	}
	if err == nil && to == nil && m.Update {
		e.remark("it is new, unless it was deleted in the target")
	}
	if err == nil && from.owner != "" {
		e.remark("AWS keeps rotating it for " + from.owner + ", so the copy goes stale")
	}
	if err == nil && e.Status != statusSkipped {
		e.noteSelectors(from, cmp.Or(to, &item{}))
	}
	return from, to, err
}

// noteSelectors lists the version numbers and labels that will not select the same value on both sides.
func (e *entry) noteSelectors(from, to *item) {
	has, _ := strconv.Atoi(to.current().id)
	if number := strconv.Itoa(has + e.Versions); e.Kind == kindParameter && number != from.current().id {
		e.NotCopied = append(e.NotCopied, "version numbers ("+from.current().id+" becomes "+number+")")
	}
	for _, v := range from.versions {
		for _, label := range v.labels {
			stays := !e.withHistory && (e.Versions == 0 || !v.current)
			matches := func(w version) bool { return w.sameValue(v) && slices.Contains(w.labels, label) }
			if stays && label != labelPrevious && !slices.ContainsFunc(to.versions, matches) {
				e.NotCopied = append(e.NotCopied, "label "+label)
			}
		}
	}
}

// examineDeleted skips an entry, unless the target still serves it.
func (m *migration) examineDeleted(ctx context.Context, e *entry) error {
	e.Status, e.Reason = statusSkipped, "it is deleted"
	switch to, err := m.target.get(ctx, e.Kind, e.Target); {
	case affectsAll(err):
		return err
	case to != nil && !to.deleted:
		e.advise("Delete the copies of what is deleted in the source, or restore it there", m.deleteCommand(e))
		return errDeletedInSource
	}
	return nil
}

var errDeletedInSource = errors.New("it is deleted in the source, but the target has this name")
