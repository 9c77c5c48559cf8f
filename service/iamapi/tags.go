package iamapi

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// tagRules say which tag keys are the same. Those of users and roles ignore case; those of policies,
// identity providers and instance profiles do not (AWS IAM: "Rules for tagging in IAM and AWS STS").
// Condition keys ignore case everywhere and see the values of all spellings, so a second spelling
// can neither satisfy an Allow nor lift a Deny that the first one decides.
type tagRules struct {
	normalize func(key string) string
	duplicate string // the message for a key that a call has twice
}

var (
	identityTags = tagRules{strings.ToLower, "Duplicate tag keys found. Please note that Tag keys are case insensitive."}
	resourceTags = tagRules{func(key string) string { return key }, "Duplicate tag keys found."}
)

// The rules of users and roles.
var checkTags, tagged, untagged = identityTags.check, identityTags.with, identityTags.without

// check applies the rules for tags that the API model does not express.
func (r tagRules) check(tags []wire.Tag) error {
	seen := make(map[string]bool, len(tags))
	for _, t := range tags {
		key := r.normalize(t.Key)
		switch {
		case strings.HasPrefix(strings.ToLower(t.Key), "aws:"):
			return invalidInput("System tags cannot be added/updated by requester.")
		case seen[key]:
			return invalidInput(r.duplicate)
		}
		seen[key] = true
	}
	return nil
}

// checkAdded is check for a call that does nothing but add tags, and so needs at least one.
func (r tagRules) checkAdded(tags []wire.Tag) error {
	if len(tags) == 0 {
		return invalidInput("At least one tag must be specified.")
	}
	return r.check(tags)
}

// with returns tags with those of a call added or replaced.
func (r tagRules) with(tags []fsm.Tag, added []wire.Tag) []fsm.Tag {
	out := slices.Clone(tags)
	for _, t := range added {
		tag := fsm.Tag{Key: t.Key, Value: t.Value}
		if at := slices.IndexFunc(out, r.hasKey(t.Key)); at >= 0 {
			out[at] = tag
		} else {
			out = append(out, tag)
		}
	}
	return out
}

// without returns tags without those of the keys. Keys that do not exist are ignored.
func (r tagRules) without(tags []fsm.Tag, keys []string) []fsm.Tag {
	out := slices.Clone(tags)
	for _, key := range keys {
		out = slices.DeleteFunc(out, r.hasKey(key))
	}
	return out
}

func (r tagRules) hasKey(key string) func(fsm.Tag) bool {
	key = r.normalize(key)
	return func(t fsm.Tag) bool { return r.normalize(t.Key) == key }
}

// shownTags renders tags for a response. It returns nil if there are none, so that the field is
// omitted.
func shownTags(tags []fsm.Tag) []wire.Tag {
	var out []wire.Tag
	for _, t := range tags {
		out = append(out, wire.Tag{Key: t.Key, Value: t.Value})
	}
	return out
}

func recordTags(p *audit.Params, tags []wire.Tag) {
	if len(tags) == 0 {
		return
	}
	p.Objects("tags", len(tags), func(i int, p *audit.Params) {
		p.String("key", tags[i].Key)
		p.String("value", tags[i].Value)
	})
}

// tagCondition resolves the condition keys of calls with tags.
func tagCondition(tags []wire.Tag, key string) []string {
	return service.RequestTags(tags, key, func(t *wire.Tag) (string, string) { return t.Key, t.Value })
}

// untagCondition is tagCondition for calls that remove tags.
func untagCondition(keys []string, key string) []string {
	if key == "aws:tagkeys" {
		return keys
	}
	return nil
}

// tagAction returns the additional action that a call with tags requires.
func tagAction(action string, tags []wire.Tag) []string {
	if len(tags) == 0 {
		return nil
	}
	return []string{action}
}
