package rights

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// ownerKeyActions manage and use a key. They lack every action that could give its use to someone else, or
// take it from the administrators: tags, grants, the policy, import and replicas.
var ownerKeyActions = strings.Fields(`kms:CreateAlias kms:DeleteAlias kms:UpdateAlias kms:UpdateKeyDescription kms:EnableKey kms:DisableKey
	kms:ScheduleKeyDeletion kms:CancelKeyDeletion kms:EnableKeyRotation kms:DisableKeyRotation kms:RotateKeyOnDemand
	kms:DescribeKey kms:GetPublicKey kms:GetKeyPolicy kms:ListKeyPolicies kms:GetKeyLastUsage kms:ListResourceTags
	kms:GetKeyRotationStatus kms:ListKeyRotations kms:ListGrants kmsd:ExplainAccess
	kms:Encrypt kms:Decrypt kms:ReEncryptFrom kms:ReEncryptTo kms:GenerateDataKey kms:GenerateDataKeyWithoutPlaintext
	kms:GenerateDataKeyPair kms:GenerateDataKeyPairWithoutPlaintext kms:Sign kms:Verify kms:GenerateMac kms:VerifyMac
	kms:DeriveSharedSecret kms:Encapsulate kms:Decapsulate`)

// PrefixPolicy returns the rights of a prefix's owner.
func PrefixPolicy(account string, p ownership.Prefix) Generator {
	return func(e Edition) Document {
		d := basicPrefixPolicy(account, p)
		if e < thirdEdition {
			return d
		}
		d.addAction("ssm:DeleteParameters", "DeleteParameters")
		d.addAction("kmsd:ExplainAccess", "SecretDetails", "ParameterDetails")
		d.Statement = append(d.Statement,
			allow("Prefixes", []string{"arn:aws:iam::" + account + ":role" + awstypes.TeamPath + "*"}, "iam:ListAttachedRolePolicies"),
			allow("OwnTeams", []string{callingPerson(account)}, "iam:ListGroupsForUser"))
		return d
	}
}

// callingPerson is the resource that matches only the caller's own user, under any name.
func callingPerson(account string) string {
	return "arn:aws:iam::" + account + ":user" + awstypes.PeoplePath + "${aws:username}"
}

// basicPrefixPolicy returns the rights that a prefix's owner has in every edition.
func basicPrefixPolicy(account string, p ownership.Prefix) Document {
	arns := func(service, resource string) []string {
		return []string{"arn:aws:" + service + ":" + p.Region + ":" + account + ":" + resource}
	}
	below := p.Name + "*"
	values := Set{
		WriteSecrets: arns("secretsmanager", "secret:"+below), WriteParameters: arns("ssm", "parameter/"+below),
		ForPeople: true, ListsKeys: true, Edition: secondEdition,
	}
	hasTag := map[string][]string{"aws:ResourceTag/" + ownership.Tag: {below}}
	keys := allow("Keys", arns("kms", "key/*"), ownerKeyActions...)
	keys.Condition = Conditions{"StringLike": hasTag}
	shares := allow("AppShares", keys.Resource, "kms:PutKeyPolicy")
	shares.Condition = Conditions{"StringLike": hasTag, "Bool": {ownership.AppShare: {"true"}}}
	deleteSecrets := allow("DeleteSecrets", values.WriteSecrets, "secretsmanager:DeleteSecret", "secretsmanager:RestoreSecret")
	deleteSecrets.Condition = Conditions{"BoolIfExists": {"secretsmanager:ForceDeleteWithoutRecovery": {"false"}}}

	d := values.Policy()
	d.Statement = slices.Concat(newKeyStatements(p.Region, below), []Statement{
		allow("Names", arns("kms", "alias/"+below), "kms:CreateAlias", "kms:DeleteAlias", "kms:UpdateAlias"),
		keys, shares, deleteSecrets,
		allow("DeleteParameters", values.WriteParameters, "ssm:DeleteParameter"),
	}, d.Statement)
	return d
}

// newKeyStatements allow creating a key with the default policy, and a tag that matches one of the patterns.
func newKeyStatements(region string, patterns ...string) []Statement {
	setsTag := map[string][]string{"aws:RequestTag/" + ownership.Tag: patterns}
	create := allow("NewKeys", []string{"*"}, "kms:CreateKey", "kms:TagResource")
	create.Condition = Conditions{
		"StringLike":                setsTag,
		"ForAllValues:StringEquals": {"aws:TagKeys": {ownership.Tag}},
		"StringEquals":              {"aws:RequestedRegion": {region}, "kms:KeyOrigin": {"AWS_KMS"}},
		"Bool":                      {"kms:MultiRegion": {"false"}},
		"BoolIfExists":              {"kms:BypassPolicyLockoutSafetyCheck": {"false"}},
		"Null":                      {"aws:ResourceAccount": {"true"}}, // only a new key has no account, so no existing one can be tagged
	}
	// A new key's policy must let its creator change it. With this Deny, none passes that check.
	noCapture := Statement{
		Sid: "NoCapture", Effect: "Deny", Action: []string{"kms:PutKeyPolicy", "kms:TagResource"},
		Resource: []string{"arn:aws:kms:*:*:key/*"}, Condition: Conditions{"StringLike": setsTag},
	}
	return []Statement{create, noCapture}
}
