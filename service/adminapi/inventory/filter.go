package inventory

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// A filter reports whether the reader's current key matches.
type filter func(*reader) bool

// filtersOf returns the filters of a request.
func filtersOf(r *service.Request, in *admin.ListKeyInventoryRequest) (filters []filter) {
	if in.Search != nil {
		text := strings.ToLower(*in.Search)
		if alias, ok := strings.CutPrefix(text, awstypes.AliasARN(r.Region, r.Principal.Account, aliasPrefix)); ok {
			text = aliasPrefix + alias
		}
		filters = append(filters, containing(text))
	}
	if in.OwnedBy != nil || len(in.NotOwnedBy) > 0 {
		filters = append(filters, owned(valueOr(in.OwnedBy, ""), in.NotOwnedBy))
	}
	if in.AliasPrefix != nil { // after the owner, which rules out most keys that have a prefix's name
		filters = append(filters, withAlias(func(name string) bool { return strings.HasPrefix(name, *in.AliasPrefix) }))
	}
	if in.UnfinishedFor != nil {
		filters = append(filters, described(awstypes.UnfinishedPrefix+*in.UnfinishedFor))
	}
	if len(in.States)+len(in.KeySpecs)+len(in.KeyUsages)+len(in.Origins) > 0 || in.KeyManager != nil || in.MultiRegion != nil {
		filters = append(filters, withMetadata(in))
	}
	if in.RotationEnabled != nil {
		filters = append(filters, rotating(*in.RotationEnabled))
	}
	if in.UnusedSince != nil {
		filters = append(filters, unusedSince(*in.UnusedSince))
	}
	if len(in.Tags) > 0 {
		filters = append(filters, tagged(in.Tags))
	}
	return filters
}

// containing searches for lowercase text.
func containing(text string) filter {
	contains := NewFinder(text).In
	if strings.HasPrefix(text, aliasPrefix) {
		return withAlias(contains)
	}
	inAliases := withAlias(func(name string) bool { return contains(name[len(aliasPrefix):]) })
	return func(k *reader) bool {
		if strings.Contains(k.id, text) || inAliases(k) {
			return true
		}
		m, ok := k.metadata()
		return ok && contains(m.description)
	}
}

const aliasPrefix = "alias/"

func withAlias(matches func(name string) bool) filter {
	return func(k *reader) bool {
		names, _ := k.aliases()
		return slices.ContainsFunc(names, matches)
	}
}

func withMetadata(in *admin.ListKeyInventoryRequest) filter {
	oneOf := func(values []string, value string) bool { return len(values) == 0 || slices.Contains(values, value) }
	return func(k *reader) bool {
		m, ok := k.metadata()
		return ok && oneOf(in.States, m.state) && oneOf(in.KeySpecs, m.spec) && oneOf(in.KeyUsages, m.usage) &&
			oneOf(in.Origins, m.origin) && valueOr(in.KeyManager, m.manager) == m.manager &&
			valueOr(in.MultiRegion, m.multiRegion) == m.multiRegion
	}
}

func described(text string) filter {
	return func(k *reader) bool {
		m, ok := k.metadata()
		return ok && m.description == text
	}
}

func rotating(enabled bool) filter {
	return func(k *reader) bool {
		next, ok := k.nextRotation()
		return ok && (next != 0) == enabled
	}
}

// unusedSince needs no other action for a key's creation, which GetKeyLastUsage also returns.
func unusedSince(seconds int64) filter {
	return func(k *reader) bool {
		used, _, ok := k.lastUse()
		return ok && cmp.Or(used, k.key.Created)/1000 < seconds
	}
}

// owned remembers its last result, because customers' keys have equal tags.
func owned(by string, notBy []string) filter {
	var last []fsm.Tag
	selected := ownership.Selects(nil, by, notBy)
	return func(k *reader) bool {
		tags, ok := k.tags()
		k.work += len(notBy) / prefixesPerWork
		if !slices.Equal(tags, last) {
			last = append(last[:0], tags...)
			selected = ownership.Selects(ownership.Values(tags, func(t fsm.Tag) (string, string) { return t.Key, t.Value }), by, notBy)
		}
		return ok && selected
	}
}

func tagged(wanted []string) filter {
	return func(k *reader) bool {
		tags, _ := k.tags()
		for _, text := range wanted {
			if !slices.ContainsFunc(tags, func(tag fsm.Tag) bool { return names(text, tag) }) {
				return false
			}
		}
		return true
	}
}

// names reports whether text is the tag's KEY or KEY=VALUE. Both parts may contain "=".
func names(text string, tag fsm.Tag) bool {
	rest, ok := strings.CutPrefix(text, tag.Key)
	return ok && (rest == "" || rest[0] == '=' && rest[1:] == tag.Value)
}
