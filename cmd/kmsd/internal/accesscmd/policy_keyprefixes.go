package accesscmd

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// keyPrefixARN matches the entry in rights for a prefix of keys, such as arn:aws:kms:REGION:ACCOUNT:key/pay/*. It is not
// a policy's resource: the policy selects the keys by their tag, because whoever may move an alias could add any key.
var keyPrefixARN = lazyre.New(`^arn:aws:kms:[a-z0-9-]+:\d{12}:key/([a-z0-9_-]+/)+\*$`)

const hasPrefixTag = "aws:ResourceTag/" + ownership.Tag

// keyPrefixStatements returns the statements for using and creating the keys below prefixes.
func (r rights) keyPrefixStatements() []statement {
	use := inEachRegion(r.KeyPrefixes, func(keys awstypes.ARN, patterns []string) []statement {
		return []statement{allowTagged(ownership.KeyPrefixesSid, keys, patterns, keyActions[unknownKeys]...)}
	})
	create := inEachRegion(r.CreateKeys, func(keys awstypes.ARN, patterns []string) []statement {
		var aliases []string
		for _, pattern := range patterns {
			// With the question mark, no key can be named like the prefix itself, which would make --key refuse it.
			aliases = append(aliases, awstypes.AliasARN(keys.Region, keys.Account, "alias/"+strings.TrimSuffix(pattern, "*")+"?*"))
		}
		// CreateAlias needs permission for both the alias and the key.
		return append(newKeyStatements(keys.Region, patterns...),
			allow("NewNames", aliases, "kms:CreateAlias"), allowTagged(nameNewKeys, keys, patterns, "kms:CreateAlias"))
	})
	return slices.Concat(use, create)
}

// inEachRegion builds the statements for the tag's patterns in each Region. It numbers their IDs, which must be unique.
func inEachRegion(entries []string, build func(keys awstypes.ARN, patterns []string) []statement) (list []statement) {
	patterns := map[string][]string{}
	for _, entry := range sortedSet(entries) {
		place, pattern, _ := strings.Cut(entry, "/")
		patterns[place] = append(patterns[place], pattern)
	}
	for i, place := range slices.Sorted(maps.Keys(patterns)) {
		keys, _ := awstypes.ParseARN(place)
		for _, s := range build(keys, patterns[place]) {
			s.Sid += strconv.Itoa(i + 1)
			list = append(list, s)
		}
	}
	return list
}

func allowTagged(sid string, keys awstypes.ARN, patterns []string, actions ...string) statement {
	s := allow(sid, []string{awstypes.KeyARN(keys.Region, keys.Account, "*")}, actions...)
	s.Condition = conditions{"StringLike": {hasPrefixTag: patterns}}
	return s
}

// taggedEntries is the inverse of allowTagged. It skips a pattern that no flag gives, so that the policy counts as edited.
func taggedEntries(resource string, s statement) (entries []string) {
	for _, pattern := range s.Condition["StringLike"][hasPrefixTag] {
		if entry := strings.TrimSuffix(resource, "*") + pattern; keyPrefixARN.MatchString(entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}
