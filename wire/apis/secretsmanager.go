package apis

import (
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

// SecretsManager describes AWS Secrets Manager.
var SecretsManager = &Service{
	Name:           wire.ServiceName,
	ID:             "Secrets Manager",
	Title:          "AWS Secrets Manager",
	Scope:          ServedRegions,
	Protocol:       JSON,
	TargetPrefixes: []string{wire.TargetPrefix},
	Operations:     wire.Operations(),
	FastPath:       []string{"GetSecretValue", "DescribeSecret", "CreateSecret", "PutSecretValue"},

	Errors: jsonErrors("InternalServiceError",
		`DecryptionFailure EncryptionFailure InvalidNextTokenException InvalidParameterException
		InvalidRequestException LimitExceededException MalformedPolicyDocumentException
		PreconditionNotMetException PublicPolicyException ResourceExistsException ResourceNotFoundException`, ""),
	RenamedErrors: map[string]string{awstypes.CodeInternal: "InternalServiceError"},

	ConditionKeys: strings.Fields(`AddReplicaRegions BlockPublicPolicy Description ExternalSecretRotationRoleArn
		ForceDeleteWithoutRecovery ForceOverwriteReplicaSecret KmsKeyArn KmsKeyId ModifyRotationRules Name
		RecoveryWindowInDays ResourceTag/ RotateImmediately RotationLambdaARN SecretId SecretPrimaryRegion Type
		VersionId VersionStage resource/AllowRotationLambdaArn resource/Type`),
	NamedKeys:       []string{"ResourceTag/"},
	MultivaluedKeys: []string{"AddReplicaRegions"},

	ReadOnlyAccess: []string{"Describe*", "GetResourcePolicy", "List*"},
	SecurityAudit:  []string{"DescribeSecret", "GetResourcePolicy", "ListSecretVersionIds", "ListSecrets"},
	ManagedPolicies: []ManagedPolicy{{
		ID: "ANPAI3VG7CI5BIQZQ6G2E", Name: "SecretsManagerReadWrite", Created: time.Date(2018, time.April, 4, 18, 5, 29, 0, time.UTC),
		Description: "Provides read/write access to AWS Secrets Manager.",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ["secretsmanager:*", "kms:DescribeKey", "kms:ListAliases", "kms:ListKeys"],
    "Resource": "*"
  }, {
    "Effect": "Allow",
    "Action": "lambda:InvokeFunction",
    "Resource": "arn:aws:lambda:*:*:function:SecretsManager*"
  }]
}`,
	}},
}
