package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

var errGoneFromSource = errors.New("it is gone from the source, but the target still has its copy")

// planGone returns a refused entry for each copy of a name that the source no longer lists. Such a credential may
// have been withdrawn, and would return when applications switch to the target.
func (m *migration) planGone(ctx context.Context, listed []*entry) (gone []*entry, err error) {
	for _, kind := range []string{kindSecret, kindParameter} {
		if !m.source.needsList(kind) {
			continue
		}
		found, err := m.goneOfKind(ctx, kind, listed)
		if affectsAll(err) || ctx.Err() != nil {
			return nil, err
		}
		if err != nil {
			m.std.PrintError(fmt.Errorf("warning: %ss that are gone from the source are not named: %s", kind, transfer.Summary(err)))
		}
		gone = append(gone, found...)
	}
	return gone, nil
}

func (m *migration) goneOfKind(ctx context.Context, kind string, listed []*entry) (gone []*entry, err error) {
	copies, err := m.target.listCopies(ctx, kind)
	if err != nil {
		return nil, err
	}
	locate, err := m.source.locator(ctx, listed)
	if err != nil {
		return nil, err
	}
	isListed := map[string]bool{}
	for _, e := range listed {
		isListed[e.Kind+" "+strings.TrimPrefix(e.Target, "/")] = true
	}
	for _, found := range copies {
		name, hasPrefix := sourceName(kind, m.Prefix, found.Name)
		if !hasPrefix || isListed[kind+" "+strings.TrimPrefix(found.Name, "/")] || locate(kind, name) == "" {
			continue
		}
		if kind == kindParameter { // its list has no tags
			if found.Tags, err = m.target.parameterTags(ctx, found.Name); err != nil {
				return gone, err
			}
		}
		if originBeginsWith(tagValue(found.Tags, originKey), locate(kind, name)) {
			gone = append(gone, m.goneEntry(kind, name, found))
		}
	}
	return gone, nil
}

func (m *migration) goneEntry(kind, name string, found listedValue) *entry {
	e := &entry{Kind: kind, Source: name, Target: found.Name, TargetARN: found.ARN}
	e.fail(statusRefused, errGoneFromSource)
	e.advise("Delete the copies of what is gone from the source. To keep one, remove its tag "+originKey+" instead", m.deleteCommand(e))
	return e
}

func (m *migration) deleteCommand(e *entry) string {
	return safetext.NewCommand("kmsd "+e.Kind+" delete", e.Target).Trusted(m.std.Target).String()
}

// listCopies lists the values that have the tag originKey.
func (s *store) listCopies(ctx context.Context, kind string) ([]listedValue, error) {
	if kind == kindSecret {
		filters := []input{{"Key": "tag-key", "Values": []string{originKey}}}
		return transfer.ListAll[listedValue](ctx, s.call, "secretsmanager:ListSecrets", input{"MaxResults": 100, "Filters": filters})
	}
	filters := []input{{"Key": "tag:" + originKey}}
	return transfer.ListAll[listedValue](ctx, s.call, "ssm:DescribeParameters", input{"MaxResults": 50, "ParameterFilters": filters})
}

// sourceName reverses targetName, but cannot restore the characters that it has replaced.
func sourceName(kind, prefix, target string) (name string, hasPrefix bool) {
	if kind == kindSecret || prefix == "" {
		return strings.CutPrefix(target, prefix)
	}
	name, hasPrefix = strings.CutPrefix(target, "/"+strings.TrimPrefix(prefix, "/"))
	return "/" + name, hasPrefix
}

// hasPrefixIn reports whether a name begins with one of several texts.
func hasPrefixIn(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
