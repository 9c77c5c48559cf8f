package kmsapi

import (
	"strconv"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// The functions in this file resolve the condition keys that come from request parameters (AWS KMS:
// "AWS KMS condition keys"). Key names are in lower case, and an absent key has nil values.

// encryption resolves the condition keys of operations with an encryption context. The pipeline
// resolves the keys for the context itself.
func encryption(key, algorithm string) []string {
	return parameter(key, "kms:encryptionalgorithm", algorithmOr(algorithm))
}

// pairEncryption is encryption for the private key of a data key pair.
func pairEncryption(key, spec string) []string {
	if key == "kms:datakeypairspec" {
		return []string{spec}
	}
	return encryption(key, "")
}

// signing resolves the condition keys of Sign and Verify. An omitted message type has its default
// value.
func signing(key, algorithm, sent string) []string {
	if v := parameter(key, "kms:signingalgorithm", algorithm); v != nil {
		return v
	}
	return parameter(key, "kms:messagetype", string(messageType(sent)))
}

// parameter resolves the condition key of a parameter that always has a value.
func parameter(key, name, value string) []string {
	if key != name {
		return nil
	}
	return []string{value}
}

// number resolves the condition key of a numeric parameter that has a default.
func number(key, name string, sent *int, byDefault int) []string {
	switch {
	case key != name:
		return nil
	case sent == nil:
		return iam.Default(strconv.Itoa(byDefault))
	}
	return []string{strconv.Itoa(*sent)}
}

// ofPolicy resolves kms:PolicyName, the name of the policy that a call reads or writes.
func ofPolicy(key string, sent *string) []string {
	name := text(sent)
	if sent == nil {
		name = policyName
	}
	return parameter(key, "kms:policyname", name)
}

// bypass resolves kms:BypassPolicyLockoutSafetyCheck. The key is absent if the parameter is
// omitted, because AWS's guide tests for that with the Null operator.
func bypass(key string, sent *bool) []string {
	if key != "kms:bypasspolicylockoutsafetycheck" || sent == nil {
		return nil
	}
	return []string{strconv.FormatBool(*sent)}
}

// requestTags resolves the condition keys of a call that sets tags.
func requestTags(key string, tags []wire.Tag) []string {
	return service.RequestTags(tags, key, func(t *wire.Tag) (string, string) { return t.TagKey, t.TagValue })
}

// createKeyAlso returns the additional permission that is required to create a key with tags.
func createKeyAlso(in *wire.CreateKeyRequest) []string {
	if len(in.Tags) == 0 {
		return nil
	}
	return []string{"kms:TagResource"}
}

func createKeyConditions(in *wire.CreateKeyRequest, key string) []string {
	switch key {
	case "kms:keyspec", "kms:customermasterkeyspec":
		return []string{keySpec(in)}
	case "kms:keyusage", "kms:customermasterkeyusage":
		if in.KeyUsage == "" {
			return []string{string(awstypes.EncryptDecrypt)}
		}
		return []string{in.KeyUsage}
	case "kms:keyorigin":
		return []string{origin(in)}
	case "kms:multiregion":
		return []string{strconv.FormatBool(isTrue(in.MultiRegion))}
	case "kms:multiregionkeytype":
		if isTrue(in.MultiRegion) {
			return []string{"PRIMARY"}
		}
		return nil
	}
	if v := bypass(key, in.BypassPolicyLockoutSafetyCheck); v != nil {
		return v
	}
	return requestTags(key, in.Tags)
}
