package keycmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

func (c *updateCmd) handsOver() bool { return len(c.newOwnerValues()) > 0 }

// newOwnerValues returns the distinct values that --tag gives the owner's tag, in any spelling.
func (c *updateCmd) newOwnerValues() (values []string) {
	for name, value := range c.Tag {
		if ownership.IsTag(name) {
			values = addSorted(values, value)
		}
	}
	return values
}

// untagSteps returns the call for --remove-tag, and warns of the names that match nothing. The call has those
// too, because the list of current tags can be stale.
func (c *updateCmd) untagSteps(std *cli.Streams, k *key, current partialList[tag]) []updateStep {
	if len(c.RemoveTag) == 0 {
		return nil
	}
	var names []string
	done := ""
	for _, name := range c.RemoveTag {
		spellings := []string{name}
		if name == ownership.Tag {
			spellings = append(spellings, otherSpellings(current.Items)...)
		}
		names = append(names, spellings...)
		switch {
		case current.failure != "":
			done = "removed any such tags"
		case slices.ContainsFunc(current.Items, func(t tag) bool { return slices.Contains(spellings, t.Key) }):
			done = "removed tags"
		default:
			warnOfMissingTag(std, name, current.Items)
		}
	}
	return []updateStep{{done, "kms:UntagResource", input{"KeyId": k.ARN, "TagKeys": names}}}
}

// warnOfMissingTag also names a tag that was probably meant: in another case, or without the value.
func warnOfMissingTag(std *cli.Streams, name string, current []tag) {
	withoutValue, _, _ := strings.Cut(name, "=")
	advice := ""
	if i := slices.IndexFunc(current, func(t tag) bool { return strings.EqualFold(t.Key, withoutValue) }); i >= 0 {
		advice = ". You may have meant" + safetext.NewCommand("").Flag("--remove-tag", current[i].Key).String()
	}
	_ = safetext.Fprintf(std.Err, "kmsd: warning: the key has no tag %q%s\n", name, advice)
}

// tagSteps returns the calls for --tag, which leave the owner's tag in one spelling. The other spellings go last,
// so that a refused hand-over changes nothing.
func (c *updateCmd) tagSteps(k *key, current partialList[tag]) (steps []updateStep) {
	var tags []input
	for _, name := range slices.Sorted(maps.Keys(c.Tag)) {
		if !ownership.IsTag(name) {
			tags = append(tags, input{"TagKey": name, "TagValue": c.Tag[name]})
		}
	}
	for _, value := range c.newOwnerValues() {
		tags = append(tags, input{"TagKey": ownership.Tag, "TagValue": value})
	}
	if len(tags) > 0 {
		steps = append(steps, updateStep{"set tags", "kms:TagResource", input{"KeyId": k.ARN, "Tags": tags}})
	}
	others := otherSpellings(current.Items)
	if c.handsOver() && len(others) > 0 {
		steps = append(steps, updateStep{"removed other spellings of " + ownership.Tag, "kms:UntagResource", input{"KeyId": k.ARN, "TagKeys": others}})
	}
	return steps
}

// otherSpellings returns the tags that KMS keeps apart from the owner's tag, although policies do not.
func otherSpellings(tags []tag) (names []string) {
	for _, t := range tags {
		if ownership.IsTag(t.Key) && t.Key != ownership.Tag {
			names = append(names, t.Key)
		}
	}
	return names
}
