package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/ssm"
)

// Quota names a request quota: a set of calls that share a rate limit per account and Region (AWS:
// "Request quotas"). Most quotas cover one operation and have its name. Data key pairs are counted
// by their spec, as in "GenerateDataKeyPair.RSA_2048".
type Quota string

// kmsService is AWS's name of the service whose operations have quotas.
const kmsService = "kms"

// The quotas that operations share.
const (
	QuotaSymmetric Quota = "symmetric"
	QuotaRSA       Quota = "rsa"
	QuotaECC       Quota = "ecc" // and SM2
	QuotaMLDSA     Quota = "ml-dsa"
	// quotaCustomStore is counted per custom key store, on top of QuotaSymmetric.
	quotaCustomStore Quota = "custom-key-store"
)

// awsRates are AWS's default rates in thousandths of a request per second (AWS: "Request quotas for
// each AWS KMS API operation"). The shared quota for symmetric keys differs by Region; this is the
// value in most Regions.
var awsRates = func() map[Quota]uint32 {
	rates := map[Quota]uint32{}
	for _, entry := range []struct {
		milli  uint32
		quotas string
	}{
		{10_000_000, "symmetric"},
		{1_800_000, "custom-key-store"},
		{1_000_000, "rsa ecc ml-dsa"},
		{2_000_000, "DescribeKey GetPublicKey ListResourceTags"},
		{1_000_000, "GetKeyPolicy GetKeyRotationStatus"},
		{500_000, "ListAliases ListKeys"},
		{100_000, "ListGrants ListKeyPolicies ListKeyRotations ListRetirableGrants"},
		{50_000, "CreateGrant"},
		{30_000, "RetireGrant RevokeGrant"},
		{15_000, "DeleteAlias EnableKeyRotation PutKeyPolicy ScheduleKeyDeletion"},
		{10_000, "TagResource"},
		{5_000, "CancelKeyDeletion ConnectCustomKeyStore CreateAlias CreateCustomKeyStore CreateKey DeleteCustomKeyStore DeleteImportedKeyMaterial " +
			"DescribeCustomKeyStores DisableKey DisableKeyRotation DisconnectCustomKeyStore EnableKey ImportKeyMaterial ReplicateKey " +
			"RotateKeyOnDemand UntagResource UpdateAlias UpdateCustomKeyStore UpdateKeyDescription UpdatePrimaryRegion"},
		{25_000, "GenerateDataKeyPair.ECC_NIST_P256 GenerateDataKeyPair.ECC_SECG_P256K1 GenerateDataKeyPair.SM2"},
		{10_000, "GenerateDataKeyPair.ECC_NIST_P384"},
		{5_000, "GenerateDataKeyPair.ECC_NIST_P521"},
		{1_000, "GenerateDataKeyPair.RSA_2048"},
		{500, "GenerateDataKeyPair.RSA_3072"},
		{100, "GenerateDataKeyPair.RSA_4096"},
		{250, "GetParametersForImport"},
		// AWS: "AWS Secrets Manager quotas". A quota that operations share has the name of one of them.
		{40_000_000, "secretsmanager.DescribeSecret"},
		{10_000_000, "secretsmanager.GetSecretValue"},
		{100_000, "secretsmanager.BatchGetSecretValue secretsmanager.ListSecrets"},
		{50_000, "secretsmanager.CreateSecret secretsmanager.DeleteSecret secretsmanager.GetRandomPassword " +
			"secretsmanager.ListSecretVersionIds secretsmanager.PutResourcePolicy secretsmanager.PutSecretValue " +
			"secretsmanager.RestoreSecret secretsmanager.RotateSecret secretsmanager.TagResource"},
		// KMIP has no counterpart on AWS. Its reads and creations have the rates of secrets.
		{10_000_000, "kmip.Get kmip.Locate"},
		{500_000, "kmip.ModifyAttribute"},
		{50_000, "kmip.Create"},
	} {
		for name := range strings.FieldsSeq(entry.quotas) {
			rates[Quota(name)] = entry.milli
		}
	}
	return rates
}()

// AWSRates returns AWS's default request rates, sorted by quota.
func AWSRates() []fsm.Rate {
	rates := make([]fsm.Rate, 0, len(awsRates))
	for quota, milli := range awsRates {
		rates = append(rates, fsm.Rate{Quota: string(quota), Milli: milli})
	}
	return fsm.NewThrottle(rates).Rates
}

// Known reports whether kmsd has the quota. Each operation of Parameter Store has one, but is not in
// AWSRates, because AWS's rates for them depend on a setting of the account.
func (q Quota) Known() bool {
	if operation, ok := strings.CutPrefix(string(q), ssm.ServiceName+"."); ok {
		_, served := ssm.Lookup(operation)
		return served
	}
	return awsRates[q] != 0
}

// isSlowSpec reports whether cryptography with a key of the spec is much slower than with others.
// It takes from a third of a millisecond to several milliseconds.
func isSlowSpec(spec awstypes.KeySpec) bool {
	switch QuotaOfKey(spec) {
	case QuotaRSA, QuotaMLDSA:
		return true
	}
	return spec == awstypes.ECCNistP384 || spec == awstypes.ECCNistP521
}

// QuotaOfKey returns the shared quota for cryptographic operations with a key of the spec. Specs
// without their own quota, and keys that are not found, count as symmetric.
func QuotaOfKey(spec awstypes.KeySpec) Quota {
	for _, entry := range []struct {
		prefix string
		quota  Quota
	}{{"RSA_", QuotaRSA}, {"ECC_", QuotaECC}, {"SM2", QuotaECC}, {"ML_DSA_", QuotaMLDSA}} {
		if strings.HasPrefix(string(spec), entry.prefix) {
			return entry.quota
		}
	}
	return QuotaSymmetric
}

// QuotaOfPair returns the quota for generating data key pairs of the spec, or "" if AWS publishes
// none.
func QuotaOfPair(spec string) Quota {
	if q := Quota("GenerateDataKeyPair." + spec); q.Known() {
		return q
	}
	return ""
}

// charge is one request counted against a quota in a Region.
type charge struct {
	quota  Quota
	region string
}

// maxCharges is the most charges that one call can have: ReplicateKey has one in its own Region and
// two in the other.
const maxCharges = 3

// charges lists the call's charges, and sets r.slow. A local operator's calls have none, because
// its calls to AWS services are rejected anyway.
func (r *Request) charges(in any) []charge {
	if r.Principal.Type == awstypes.PrincipalLocalOperator {
		return nil
	}
	list := r.localCharges(in)
	region, quotas := r.op.otherRegion(in)
	if region == r.Region {
		return list
	}
	for _, q := range quotas {
		list = append(list, charge{q, region})
	}
	return list
}

// localCharges lists the charges in the call's own Region, at most one per quota.
func (r *Request) localCharges(in any) []charge {
	list := r.chargeBuf[:0]
	switch {
	case r.op.quotaFor != nil:
		if q := r.op.quotaFor(in); q != "" {
			return append(list, charge{q, r.Region})
		}
		return nil
	case r.op.QuotaOf == nil && r.op.Quota != "":
		return append(list, charge{r.op.Quota, r.Region})
	case r.op.QuotaOf == nil:
		return nil
	}
	for i := range r.op.keys {
		var spec awstypes.KeySpec
		if key, err := r.key(i, in); err == nil && key.Key != nil {
			spec = key.Spec
		}
		r.slow = r.slow || isSlowSpec(spec)
		if c := (charge{r.op.QuotaOf(spec), r.Region}); !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	return list
}
