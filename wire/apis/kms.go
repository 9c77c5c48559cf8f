package apis

import (
	"strconv"
	"strings"
	"time"

	wire "github.com/kmsd/kmsd/wire/kms"
)

// KMS describes AWS KMS.
var KMS = &Service{
	Name:           wire.ServiceName,
	ID:             "KMS",
	Title:          "AWS Key Management Service",
	Scope:          ServedRegions,
	Protocol:       JSON,
	TargetPrefixes: []string{wire.TargetPrefix},
	Operations:     wire.Operations(),
	FastPath: strings.Fields(`Encrypt Decrypt ReEncrypt GenerateDataKey GenerateDataKeyWithoutPlaintext
		GenerateMac VerifyMac Sign Verify DescribeKey CreateKey`),

	OtherActions: []string{"ReEncryptFrom", "ReEncryptTo", "SynchronizeMultiRegionKey"},
	NotActions:   []string{"ReEncrypt"},
	ConditionKeys: append(attestationKeys(), strings.Fields(`BypassPolicyLockoutSafetyCheck CallerAccount CustomerMasterKeySpec CustomerMasterKeyUsage
		DataKeyPairSpec EncapsulationAlgorithm EncryptionAlgorithm EncryptionContext: EncryptionContextKeys
		ExpirationModel GrantConstraintSourceArn GrantConstraintType GrantIsForAWSResource GrantOperations
		GranteePrincipal GranteeServicePrincipal KeyAgreementAlgorithm KeyOrigin KeySpec KeyUsage MacAlgorithm
		MessageType MultiRegion MultiRegionKeyType PolicyName PrimaryRegion ReEncryptOnSameKey ReplicaRegion
		RequestAlias ResourceAliases RetiringPrincipal RetiringServicePrincipal RotationPeriodInDays
		ScheduleKeyDeletionPendingWindowInDays SigningAlgorithm TrailingDaysWithoutKeyUsage ValidTo ViaService
		WrappingAlgorithm WrappingKeySpec`)...),
	NamedKeys:       []string{"EncryptionContext:"},
	MultivaluedKeys: []string{"EncryptionContextKeys", "GrantOperations", "ResourceAliases"},

	ReadOnlyAccess: []string{"Describe*", "Get*", "List*"},
	SecurityAudit:  []string{"Describe*", "Get*", "List*"},
	ViewOnlyAccess: []string{"ListKeys", "ListResourceTags"},
	ManagedPolicies: []ManagedPolicy{{
		ID: "ANPAJNPP7PPPPMJRV2SA4", Name: "AWSKeyManagementServicePowerUser", Created: time.Date(2015, time.February, 6, 18, 40, 40, 0, time.UTC),
		Description: "Provides access to AWS Key Management Service (KMS).",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ["kms:CreateAlias", "kms:CreateKey", "kms:DeleteAlias", "kms:Describe*", "kms:GenerateRandom", "kms:Get*", "kms:List*", "kms:TagResource", "kms:UntagResource", "iam:ListGroups", "iam:ListRoles", "iam:ListUsers"],
    "Resource": "*"
  }]
}`,
	}},
}

// attestationKeys returns the keys of the 32 registers of Nitro Enclaves and of NitroTPM.
func attestationKeys() []string {
	const prefix = "RecipientAttestation:"
	keys := []string{prefix + "ImageSha384"}
	for n := range 32 {
		keys = append(keys, prefix+"PCR"+strconv.Itoa(n), prefix+"NitroTPMPCR"+strconv.Itoa(n))
	}
	return keys
}
