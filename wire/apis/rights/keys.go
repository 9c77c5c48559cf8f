package rights

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// The types of keys in Set.Keys. They are also the IDs of their statements.
const (
	symmetricKeys  = "SymmetricKeys"
	asymmetricKeys = "AsymmetricEncryptionKeys"
	signingKeys    = "SigningKeys"
	hmacKeys       = "HMACKeys"
	agreementKeys  = "KeyAgreementKeys"
	kemKeys        = "EncapsulationKeys"
	// UnknownKeys is for a key that could not be described.
	UnknownKeys = "KeysOfUnknownType"
)

// KeyType returns the type in Set.Keys for a key's metadata.
func KeyType(spec, usage string) string {
	if spec == "SYMMETRIC_DEFAULT" {
		return symmetricKeys
	}
	byUsage := map[string]string{
		"ENCRYPT_DECRYPT": asymmetricKeys, "SIGN_VERIFY": signingKeys, "GENERATE_VERIFY_MAC": hmacKeys,
		"KEY_AGREEMENT": agreementKeys, "ENCAPSULATE_DECAPSULATE": kemKeys,
	}
	return cmp.Or(byUsage[usage], UnknownKeys)
}

// KeyActions returns the actions that use a type of key.
func KeyActions(keyType string) []string { return slices.Clone(keyActions[keyType]) }

var keyActions = func() map[string][]string {
	actions := map[string][]string{
		symmetricKeys:  awstypes.UseActions(awstypes.EncryptDecrypt, false),
		asymmetricKeys: awstypes.UseActions(awstypes.EncryptDecrypt, true),
		signingKeys:    awstypes.UseActions(awstypes.SignVerify, true),
		hmacKeys:       awstypes.UseActions(awstypes.GenerateVerifyMac, false),
		kemKeys:        awstypes.UseActions(awstypes.EncapsulateDecapsulate, true),
		agreementKeys:  awstypes.UseActions(awstypes.KeyAgreement, true),
	}
	// A key's type never changes, and KMS refuses the actions of other types.
	actions[UnknownKeys] = sortedSet(slices.Concat(slices.Collect(maps.Values(actions))...))
	return actions
}()

// singleKeyStatements returns a statement for each type of key.
func (r Set) singleKeyStatements() (list []Statement) {
	byType := map[string][]string{}
	for arn, keyType := range r.Keys {
		byType[keyType] = append(byType[keyType], arn)
	}
	for _, keyType := range slices.Sorted(maps.Keys(byType)) {
		list = append(list, allow(keyType, byType[keyType], keyActions[keyType]...))
	}
	return list
}

const hasPrefixTag = "aws:ResourceTag/" + ownership.Tag

// onTaggedKeys allows actions on the keys below a kind's prefixes.
func onTaggedKeys(actions ...string) builder {
	return func(k *Kind, r Set) []Statement {
		return inEachRegion(k.In(r), func(keys awstypes.ARN, patterns []string) []Statement {
			return []Statement{allowTagged(k.sid, keys, patterns, actions...)}
		})
	}
}

// createKeyStatements allows creating and naming keys below a kind's prefixes, and turning on their yearly rotation.
func createKeyStatements(k *Kind, r Set) []Statement {
	return inEachRegion(k.In(r), func(keys awstypes.ARN, patterns []string) []Statement {
		var aliases []string
		for _, pattern := range patterns {
			// With the question mark, no key can be named like the prefix itself, which would make --key refuse it.
			aliases = append(aliases, awstypes.AliasARN(keys.Region, keys.Account, "alias/"+strings.TrimSuffix(pattern, "*")+"?*"))
		}
		// CreateAlias needs permission for both the alias and the key.
		list := append(newKeyStatements(keys.Region, patterns...),
			allow("NewNames", aliases, "kms:CreateAlias"), allowTagged(k.sid, keys, patterns, "kms:CreateAlias"))
		if r.Edition < fourthEdition {
			return list
		}
		// A change of the period starts a new one. With a single period, the holder cannot postpone a rotation twice.
		rotate := allowTagged("RotateKeys", keys, patterns, "kms:EnableKeyRotation")
		rotate.Condition["NumericEquals"] = map[string][]string{"kms:RotationPeriodInDays": {"365"}}
		return append(list, rotate)
	})
}

// inEachRegion builds the statements for the tag's patterns in each Region. It numbers their IDs, which must be unique.
func inEachRegion(entries []string, build func(keys awstypes.ARN, patterns []string) []Statement) (list []Statement) {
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

func allowTagged(sid string, keys awstypes.ARN, patterns []string, actions ...string) Statement {
	s := allow(sid, []string{awstypes.KeyARN(keys.Region, keys.Account, "*")}, actions...)
	s.Condition = Conditions{"StringLike": {hasPrefixTag: patterns}}
	return s
}

// taggedEntries is the inverse of allowTagged. It skips a pattern that no flag gives, so that the policy counts as edited.
func taggedEntries(s Statement) (entries []string) {
	const maxResource = 128 // each entry repeats it
	if len(s.Resource) != 1 || len(s.Resource[0]) > maxResource {
		return nil
	}
	for _, pattern := range s.Condition["StringLike"][hasPrefixTag] {
		if entry := strings.TrimSuffix(s.Resource[0], "*") + pattern; KeyPrefixARN.MatchString(entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}
