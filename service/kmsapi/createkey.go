package kmsapi

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	wire "github.com/kmsd/kmsd/wire/kms"
)

// usages are the key usages that each key spec allows (AWS: CreateKey, KeyUsage).
var usages = func() map[string][]awstypes.KeyUsage {
	m := map[string][]awstypes.KeyUsage{string(awstypes.SymmetricDefault): {awstypes.EncryptDecrypt}}
	for _, row := range []struct {
		specs  string
		usages []awstypes.KeyUsage
	}{
		{"RSA_2048 RSA_3072 RSA_4096", []awstypes.KeyUsage{awstypes.EncryptDecrypt, awstypes.SignVerify}},
		{"ECC_NIST_P256 ECC_NIST_P384 ECC_NIST_P521", []awstypes.KeyUsage{awstypes.SignVerify, awstypes.KeyAgreement}},
		{"ECC_SECG_P256K1 ECC_NIST_EDWARDS25519 ML_DSA_44 ML_DSA_65 ML_DSA_87", []awstypes.KeyUsage{awstypes.SignVerify}},
		{"HMAC_224 HMAC_256 HMAC_384 HMAC_512", []awstypes.KeyUsage{awstypes.GenerateVerifyMac}},
		{"SM2", []awstypes.KeyUsage{awstypes.EncryptDecrypt, awstypes.SignVerify, awstypes.KeyAgreement}},
		{"ML_KEM_512 ML_KEM_768 ML_KEM_1024", []awstypes.KeyUsage{awstypes.EncapsulateDecapsulate}},
	} {
		for spec := range strings.FieldsSeq(row.specs) {
			m[spec] = row.usages
		}
	}
	return m
}()

// keySpec is the spec that the request asks for, under either of its names.
func keySpec(in *wire.CreateKeyRequest) string {
	switch {
	case in.KeySpec != "":
		return in.KeySpec
	case in.CustomerMasterKeySpec != "":
		return in.CustomerMasterKeySpec
	}
	return string(awstypes.SymmetricDefault)
}

// keyUsage is the usage that the request asks for. It is empty if the spec has no default
// and the request names none.
func keyUsage(in *wire.CreateKeyRequest) awstypes.KeyUsage {
	if in.KeyUsage == "" && keySpec(in) == string(awstypes.SymmetricDefault) {
		return awstypes.EncryptDecrypt
	}
	return awstypes.KeyUsage(in.KeyUsage)
}

// checkCreateKey runs the parameter checks that need no state, in the same order as AWS. It then
// rejects features that AWS supports and kmsd does not.
func checkCreateKey(in *wire.CreateKeyRequest) error {
	for _, check := range []func(*wire.CreateKeyRequest) error{checkUsage, checkOrigin, checkSupported, checkNewTags} {
		if err := check(in); err != nil {
			return err
		}
	}
	return nil
}

func checkUsage(in *wire.CreateKeyRequest) error {
	spec, usage := keySpec(in), awstypes.KeyUsage(in.KeyUsage)
	symmetric := spec == string(awstypes.SymmetricDefault)
	switch {
	case in.KeySpec != "" && in.CustomerMasterKeySpec != "":
		return invalid("You cannot specify KeySpec and CustomerMasterKeySpec in the same request. CustomerMasterKeySpec is deprecated.")
	case usage == "" && !symmetric:
		return invalid("You must specify a KeyUsage value for all KMS keys except for symmetric encryption keys.")
	case usage == "":
		return nil
	}
	if slices.Contains(usages[spec], usage) {
		return nil
	}
	if symmetric {
		return invalid("The operation failed because the KeyUsage value of the CMK is " + in.KeyUsage +
			". To perform this operation, the KeyUsage value must be ENCRYPT_DECRYPT.")
	}
	return invalid("KeyUsage " + in.KeyUsage + " is not compatible with KeySpec " + spec)
}

// origin is the origin that the request asks for.
func origin(in *wire.CreateKeyRequest) string {
	if in.Origin == "" {
		return string(awstypes.OriginKMS)
	}
	return in.Origin
}

func checkOrigin(in *wire.CreateKeyRequest) error {
	origin := origin(in)
	inStore := origin == "AWS_CLOUDHSM" || origin == "EXTERNAL_KEY_STORE"
	switch {
	case inStore && in.CustomKeyStoreId == nil:
		return invalid("You must specify a CustomKeyStoreId for a KMS key with an Origin of " + origin + ".")
	case !inStore && in.CustomKeyStoreId != nil:
		return invalid("CustomKeyStoreId can be specified only with an Origin of AWS_CLOUDHSM or EXTERNAL_KEY_STORE.")
	case origin == "EXTERNAL_KEY_STORE" && in.XksKeyId == nil:
		return invalid("You must specify an XksKeyId for a KMS key with an Origin of EXTERNAL_KEY_STORE.")
	case origin != "EXTERNAL_KEY_STORE" && in.XksKeyId != nil:
		return invalid("XksKeyId can be specified only with an Origin of EXTERNAL_KEY_STORE.")
	case inStore && (keySpec(in) != string(awstypes.SymmetricDefault) || isTrue(in.MultiRegion)):
		return unsupported("Custom key stores support only symmetric encryption KMS keys in a single Region.")
	}
	return nil
}

// checkSupported rejects the kinds of key that this version cannot create.
func checkSupported(in *wire.CreateKeyRequest) error {
	switch {
	case keySpec(in) == "SM2":
		return unsupported("KeySpec SM2 is not supported in this region")
	case origin(in) == string(awstypes.OriginExternal) && !awstypes.KeySpec(keySpec(in)).Imports():
		return invalid("KeySpec " + keySpec(in) + " is not supported for keys of Origin EXTERNAL.")
	}
	return nil
}

func checkNewTags(in *wire.CreateKeyRequest) error { return checkTags(in.Tags) }

func createKeyParams(in *wire.CreateKeyRequest, p *audit.Params) {
	p.OptString("description", in.Description)
	p.String("origin", origin(in))
	p.Bool("bypassPolicyLockoutSafetyCheck", isTrue(in.BypassPolicyLockoutSafetyCheck))
	p.String("customerMasterKeySpec", keySpec(in))
	p.String("keySpec", keySpec(in))
	if usage := keyUsage(in); usage != "" {
		p.String("keyUsage", string(usage))
	}
	p.OptString("customKeyStoreId", in.CustomKeyStoreId)
	p.OptBool("multiRegion", in.MultiRegion)
	p.OptString("policy", in.Policy)
	recordTags(p, in.Tags)
	p.OptString("xksKeyId", in.XksKeyId)
}
