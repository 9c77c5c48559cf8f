package rights

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// A Resource is what the entries of a kind name. Its value is the noun for one of them.
type Resource string

const (
	// Keys are named by prefix, in the form of KeyPrefixARN.
	Keys Resource = "key"
	// Secrets are named by ARNs, which end in AnySuffix if the secret was given by name, and in AnyBelow for a prefix.
	Secrets Resource = "secret"
	// Parameters are named by ARNs without a final slash, which end in AnyBelow for a prefix.
	Parameters Resource = "parameter"
)

// Resources is the order in which rights are shown.
var Resources = []Resource{Keys, Secrets, Parameters}

// AnySuffix matches the random end of a secret's ARN. Its length is fixed, so it matches no other name.
const AnySuffix = "-??????"

// AnyBelow ends a prefix. Its slash keeps staging/ from matching staging2/.
const AnyBelow = "/*"

// Every name in a policy matches one of these, none of which admits a wildcard or a policy variable.
var (
	KeyARN    = lazyre.New(`^arn:aws:kms:[a-z0-9-]+:\d{12}:key/[\w-]+$`)
	SecretARN = lazyre.New(`^arn:aws:secretsmanager:[a-z0-9-]+:\d{12}:secret:[\w/+=.@!-]+$`)
	PathARN   = lazyre.New(`^arn:aws:ssm:[a-z0-9-]+:\d{12}:parameter(/[\w.-]+)+$`)
)

// KeyPrefixARN matches the entry for a prefix of keys, such as arn:aws:kms:REGION:ACCOUNT:key/pay/*. It is not
// a policy's resource: the policy selects the keys by their tag, because whoever may move an alias could add any key.
var KeyPrefixARN = lazyre.New(`^arn:aws:kms:[a-z0-9-]+:\d{12}:key/([a-z0-9_-]+/)+\*$`)

// KeyPrefixOf returns the prefix in an entry for keys.
func KeyPrefixOf(entry string) ownership.Prefix {
	arn, _ := awstypes.ParseARN(entry)
	return ownership.Prefix{Name: strings.TrimSuffix(strings.TrimPrefix(arn.Resource, "key/"), "*"), Region: arn.Region}
}

// KindsOf returns the kinds of rights to a resource.
func KindsOf(resource Resource) []*Kind {
	return slices.DeleteFunc(slices.Clone(Kinds), func(k *Kind) bool { return k.Resource != resource })
}

// In returns the kind's entries in a set.
func (k *Kind) In(r Set) []string { return *k.List(&r) }

// Add adds entries of the kind to a set.
func (k *Kind) Add(r *Set, entries ...string) { *k.List(r) = append(k.In(*r), entries...) }

// Give adds a right by its flag and entry. keyType applies to a single key. It reports false, and adds nothing, unless
// the flag could have led to that entry.
func (r *Set) Give(flag, entry, keyType string) bool {
	if flag == UseKeys.Flag && KeyARN.MatchString(entry) {
		r.Keys[entry] = keyType
		return true
	}
	for _, k := range Kinds {
		if k.Flag == flag && k.accepts(entry) {
			k.Add(r, entry)
			return true
		}
	}
	return false
}

// accepts reports whether an entry has the form of the kind's resource.
func (k *Kind) accepts(entry string) bool {
	name, isPrefix := strings.CutSuffix(entry, AnyBelow)
	switch {
	case k.Resource == Keys:
		prefix := KeyPrefixOf(entry).Name
		return KeyPrefixARN.MatchString(entry) && ownership.Check(prefix) == nil && !strings.HasPrefix(prefix, awstypes.AliasPrefix)
	case k.Resource == Parameters:
		return PathARN.MatchString(name) && (!isPrefix || !k.IsTree)
	case isPrefix:
		return SecretARN.MatchString(name + "/")
	}
	return SecretARN.MatchString(strings.TrimSuffix(entry, AnySuffix))
}

// Patterns is like In, but spells out what a tree covers.
func (k *Kind) Patterns(r Set) []string {
	if k.IsTree {
		return Trees(k.In(r)...)
	}
	return k.In(r)
}

// Trees returns the patterns for some paths and everything below them.
func Trees(paths ...string) (patterns []string) {
	for _, path := range paths {
		patterns = append(patterns, path, path+AnyBelow)
	}
	return patterns
}

// Entries returns the entries of all kinds that give at least an access to a resource.
func (r Set) Entries(resource Resource, least Access) (entries []string) {
	for _, k := range KindsOf(resource) {
		if k.Access >= least {
			entries = append(entries, k.In(r)...)
		}
	}
	return entries
}

// Readable returns the patterns of all secrets, or of all parameters, that the set allows reading.
func (r Set) Readable(resource Resource) (patterns []string) {
	for _, k := range KindsOf(resource) {
		if k.Access >= Use {
			patterns = append(patterns, k.Patterns(r)...)
		}
	}
	return patterns
}

// UsesKeys reports whether the set allows the use of any key.
func (r Set) UsesKeys() bool { return len(r.Keys)+len(r.Entries(Keys, Use)) > 0 }

// UsablePrefixes returns the prefixes below which the set allows the use of keys.
func (r Set) UsablePrefixes() (all []ownership.Prefix) {
	for _, entry := range r.Entries(Keys, Use) {
		all = append(all, KeyPrefixOf(entry))
	}
	return all
}

// Empty reports whether the set has no right.
func (r Set) Empty() bool {
	return len(r.Keys) == 0 && !slices.ContainsFunc(Kinds, func(k *Kind) bool { return len(k.In(r)) > 0 })
}
