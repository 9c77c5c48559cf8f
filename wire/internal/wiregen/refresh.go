package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// ownMark starts the comment above a line or block that differs from AWS's model on purpose.
const ownMark = "# kmsd:"

func (e *entry) own() bool {
	return slices.ContainsFunc(e.comments, func(c string) bool { return strings.HasPrefix(c, ownMark) })
}

// A refresher merges AWS's model into a description.
type refresher struct {
	old    *description
	aws    *model
	report io.Writer
	merged map[string]*entry // by block key
}

// refresh returns the operations of old and the shapes that they use, updated from AWS's model and
// sorted by name. It reports whatever it replaces or removes.
func refresh(old *description, aws *model, report io.Writer) (*description, error) {
	r := &refresher{old: old, aws: aws, report: report, merged: map[string]*entry{}}
	for i, b := range old.blocks {
		if i == 0 || b.word == "operation" {
			if err := r.visit(b.blockKey()); err != nil {
				return nil, err
			}
		}
	}
	for _, b := range old.blocks {
		if r.merged[b.blockKey()] == nil {
			r.note(b, "removed, because no operation uses it")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(aws.Operations)) {
		if r.merged["operation "+name] == nil {
			r.note(old.blocks[0], "AWS also has the operation "+name)
		}
	}
	service := old.blocks[0].blockKey()
	d := &description{blocks: []*entry{r.merged[service]}, comments: old.comments}
	delete(r.merged, service)
	for _, key := range slices.Sorted(maps.Keys(r.merged)) {
		d.blocks = append(d.blocks, r.merged[key])
	}
	return d, nil
}

func (r *refresher) note(e *entry, text string) {
	fmt.Fprintf(r.report, "%s: %s: %s\n", e.position, e, text)
}

// visit merges a block and the shapes that it refers to.
func (r *refresher) visit(key string) error {
	if r.merged[key] != nil {
		return nil
	}
	b := r.old.block(key)
	if b == nil || !b.own() {
		theirs, err := r.aws.describe(key)
		if err != nil || cmp.Or(b, theirs) == nil {
			return err // description.model reports undefined shapes
		}
		b = r.merge(b, theirs)
	}
	r.merged[key] = b
	for _, l := range b.lines {
		if name := b.shapeOf(l); name != "" {
			if err := r.visit("shape " + name); err != nil {
				return err
			}
		}
	}
	return nil
}

// merge combines two versions of a block or line, of which one may be nil. Lines that only the
// description has follow those of AWS.
func (r *refresher) merge(ours, theirs *entry) *entry {
	switch {
	case ours == nil:
		return theirs
	case ours.own():
		return ours
	case theirs == nil:
		r.note(ours, "kept, although AWS's model lacks it")
		return ours
	case ours.String() != theirs.String():
		r.note(ours, "replaced by "+theirs.String())
	}
	theirs.comments = ours.comments
	for i, l := range theirs.lines {
		theirs.lines[i] = r.merge(ours.find(l), l)
	}
	for _, l := range ours.lines {
		if theirs.find(l) == nil {
			theirs.lines = append(theirs.lines, r.merge(l, nil))
		}
	}
	return theirs
}
