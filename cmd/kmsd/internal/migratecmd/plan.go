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

// The statuses of an entry.
const (
	statusRefused   = "refused"
	statusFailed    = "failed"
	statusSkipped   = "skipped"
	statusOverwrite = "overwrite"
	statusResume    = "resume"
	statusCreate    = "create"
	statusCopied    = "copied"
	statusUnchanged = "unchanged"
)

// statuses is the order of the output.
var statuses = []string{statusRefused, statusFailed, statusSkipped, statusOverwrite, statusResume, statusCreate, statusCopied, statusUnchanged}

// An entry is one line of the plan. It holds no value.
type entry struct {
	Status    string   `json:"status"`
	Kind      string   `json:"kind"`
	Source    string   `json:"source"`
	Target    string   `json:"target"`
	SourceARN string   `json:"sourceArn,omitempty"`
	TargetARN string   `json:"targetArn,omitempty"`
	Versions  int      `json:"versions"`
	Reason    string   `json:"reason,omitempty"`
	NotCopied []string `json:"notCopied,omitempty"`
}

func (e *entry) writes() bool {
	return e.Status == statusCreate || e.Status == statusResume || e.Status == statusOverwrite
}

func (e *entry) fail(status string, err error) {
	e.Status, e.Versions, e.Reason = status, 0, summary(err)
}

func (m *migration) plan(ctx context.Context) ([]*entry, error) {
	entries, err := m.source.list(ctx)
	if err != nil {
		return nil, err
	}
	byName := func(a, b *entry) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Source, b.Source)) }
	slices.SortFunc(entries, byName)
	entries = slices.CompactFunc(entries, func(a, b *entry) bool { return byName(a, b) == 0 }) // pages can overlap
	err = m.each(ctx, "Checked", statusRefused, entries, func(ctx context.Context, e *entry) (err error) {
		if e.Target = targetName(e.Kind, m.Prefix, e.Source); e.Status == "" {
			_, _, err = m.examine(ctx, e)
		}
		return err
	})
	refuseCollisions(entries)
	return entries, err
}

func refuseCollisions(entries []*entry) {
	first := map[[2]string]*entry{}
	for _, e := range entries {
		name := [2]string{e.Kind, e.Target}
		if e.Kind == kindParameter {
			name[1] = strings.TrimPrefix(e.Target, "/")
		}
		switch other := first[name]; {
		case e.Status == statusSkipped || e.Reason == errDeletedInSource.Error():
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
	if from.key != "" && !strings.Contains(from.key, "alias/aws/") {
		from.omit("the policy of key %s", from.key)
	}
	e.Status, e.Versions, e.NotCopied = statusCreate, len(from.versions), from.omitted
	if err := checkName(e.Kind, e.Target, m.target.client.Region()); err != nil {
		return nil, nil, err
	}
	if to, err = m.target.get(ctx, e.Kind, e.Target); err == nil && to != nil {
		err = m.examineExisting(ctx, e, from, to)
	}
	if err == nil {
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
			stays := e.Status == statusUnchanged || e.Status == statusOverwrite && !v.current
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
		return errDeletedInSource
	}
	return nil
}

var errDeletedInSource = errors.New("it is deleted in the source, but the target has this name")

const forceDelete = "aws secretsmanager delete-secret --force-delete-without-recovery"

// examineExisting decides about a name that the target has. An overwrite never changes its key or type.
func (m *migration) examineExisting(ctx context.Context, e *entry, from, to *item) error {
	e.TargetARN = to.arn
	otherKey, err := m.hasOtherKey(ctx, to)
	switch {
	case err != nil:
		return err
	case to.deleted:
		return errors.New("the target is scheduled for deletion: undelete it, or use " + forceDelete)
	case otherKey:
		return fmt.Errorf("the target exists under another key, %s", to.key)
	case canResume(from, to):
		e.Status, e.Versions = statusResume, len(from.versions)-len(to.versions)
	case to.isUnfinished():
		return fmt.Errorf("the target is an unfinished copy, and differs in %s: save any value that only it has, and delete it (a secret with %s)",
			cmp.Or(cmp.Or(to.omitted...), "its tags or values"), forceDelete)
	case to.current().sameValue(from.current()):
		e.Status, e.Versions = statusUnchanged, 0
		if !to.isCopyOf(from) {
			e.Reason = "the target's history, labels or tags differ"
		}
	case to.replica:
		return errors.New("the target is a replica")
	case e.Kind == kindParameter && to.current().typ != from.current().typ:
		return fmt.Errorf("the target exists as a %s", to.current().typ)
	case m.Overwrite:
		e.Status, e.Versions = statusOverwrite, 1
		if to.mayHavePolicy {
			e.Reason = "the target keeps its resource policy"
		} else if notInSecretName.MatchString(e.Source) {
			e.Reason = "check that the target is not the copy of a similar name"
		}
	default:
		return errors.New("the target has another value: --overwrite adds a version")
	}
	return nil
}

// canResume reports whether to is an unfinished copy that gives nobody more access than a new one would.
func canResume(from, to *item) bool {
	sameTags := len(to.tags) == len(from.tags)+1 && containsAll(to.tags, from.tags)
	return to.isUnfinished() && sameTags && len(to.omitted) == 0 && !to.replica && len(to.versions) > 0 && from.startsWith(to)
}

func (m *migration) hasOtherKey(ctx context.Context, it *item) (bool, error) {
	if it.key == "" || it.key == m.key {
		return false, nil
	}
	var out struct{ KeyMetadata struct{ Arn string } }
	if err := m.target.call(ctx, "kms:DescribeKey", input{"KeyId": it.key}, &out); affectsAll(err) {
		return false, err
	}
	return out.KeyMetadata.Arn != m.key, nil
}
