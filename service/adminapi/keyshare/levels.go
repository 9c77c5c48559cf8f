package keyshare

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Stored shares are recognized by their actions, so the lists in this file must never change. They have no
// wildcards: with ReEncrypt*, whoever may encrypt could decrypt through a second key.
var (
	allLevels = []string{admin.LevelUse, admin.LevelEncrypt, admin.LevelDecrypt, admin.LevelSign, admin.LevelVerify, admin.LevelAdmin}

	// lookups are a part of every level, as far as the key has them.
	lookups = kmsActions("DescribeKey GetPublicKey")
	// halves select from the actions that use a key.
	halves = map[string][]string{
		admin.LevelEncrypt: kmsActions(`Encrypt ReEncryptTo GenerateDataKey GenerateDataKeyPair
			GenerateDataKeyWithoutPlaintext GenerateDataKeyPairWithoutPlaintext`),
		admin.LevelDecrypt: kmsActions("Decrypt ReEncryptFrom"),
		admin.LevelSign:    kmsActions("Sign GenerateMac"),
		admin.LevelVerify:  kmsActions("Verify VerifyMac"),
	}
	adminWrites = kmsActions(`PutKeyPolicy UpdateKeyDescription TagResource UntagResource CreateAlias UpdateAlias DeleteAlias
		EnableKey DisableKey ScheduleKeyDeletion CancelKeyDeletion EnableKeyRotation DisableKeyRotation RotateKeyOnDemand RevokeGrant`)
	adminReads = kmsActions("GetKeyPolicy ListKeyPolicies GetKeyLastUsage ListResourceTags GetKeyRotationStatus ListKeyRotations ListGrants")
)

func kmsActions(names string) (actions []string) {
	for name := range strings.FieldsSeq(names) {
		actions = append(actions, "kms:"+name)
	}
	return actions
}

// ownActions returns the actions of a level without the lookups. There are none if the key lacks the level.
func ownActions(key *fsm.Key, level string) []string {
	use := without(awstypes.UseActions(key.Usage, key.Spec.Asymmetric()), lookups)
	switch level {
	case admin.LevelUse:
		return use
	case admin.LevelAdmin:
		return slices.Concat(adminWrites, adminReads)
	}
	return common(use, halves[level])
}

// levelActions returns the sorted actions of a share's statement.
func levelActions(key *fsm.Key, level string) []string {
	keyLookups := common(awstypes.UseActions(key.Usage, key.Spec.Asymmetric()), lookups)
	return sortedSet(append(ownActions(key, level), keyLookups...))
}

// unsharedActions returns the actions on a key that no level has.
func unsharedActions(key *fsm.Key) []string {
	names := "CreateGrant"
	if key.MultiRegion {
		names += " ReplicateKey UpdatePrimaryRegion"
	}
	if key.Origin == awstypes.OriginExternal {
		names += " ImportKeyMaterial DeleteImportedKeyMaterial"
	}
	return kmsActions(names)
}

func levelsOf(key *fsm.Key) []string {
	return slices.DeleteFunc(slices.Clone(allLevels), func(level string) bool {
		return key.Manager != awstypes.ManagerCustomer || len(ownActions(key, level)) == 0
	})
}

// describeActions lists actions for people. It abbreviates all actions of use, and all of administration.
func describeActions(key *fsm.Key, actions []string) string {
	var names []string
	if len(without(ownActions(key, admin.LevelUse), actions)) == 0 {
		names = append(names, "every use")
		actions = without(actions, levelActions(key, admin.LevelUse))
	}
	if len(without(adminWrites, actions)) == 0 {
		names = append(names, "administration")
		actions = without(actions, levelActions(key, admin.LevelAdmin))
	}
	for _, action := range actions {
		names = append(names, strings.TrimPrefix(action, "kms:"))
	}
	return strings.Join(names, ", ")
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(others, item) })
}

func common(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return !slices.Contains(others, item) })
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
