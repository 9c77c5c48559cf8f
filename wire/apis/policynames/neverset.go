package policynames

import (
	"strings"
	"sync"
)

// neverSetKeys lists AWS's condition keys for features that kmsd lacks. A test of "kmsd policy check"
// compares it with the keys that the server sets.
var neverSetKeys = map[string]string{
	"aws": `AssumedRoot CalledViaAWSMCP ChatbotSourceArn Ec2InstanceSourcePrivateIPv4 Ec2InstanceSourceVpc
		IsMcpServiceAction MultiFactorAuthAge PrincipalOrgID PrincipalOrgPaths ResourceOrgID ResourceOrgPaths
		SignInSessionArn SourceOrgID SourceOrgPaths SourceOwner SourceVpc SourceVpcArn SourceVpce ViaAWSMCPService
		VpcSourceIp VpceAccount VpceOrgID VpceOrgPaths`,
	"iam": `AWSServiceName AccountPropertyNamespaces AssociatedResourceArn DelegationDuration DelegationRequestOwner
		FIDO-FIPS-140-2-certification FIDO-FIPS-140-3-certification FIDO-certification NotificationChannel
		OrganizationsPolicyId RegisterSecurityKey RoleTemplateARN ServiceSpecificCredentialAgeDays
		ServiceSpecificCredentialServiceName TemplateArn`,
	"saml":           `primaryGroupSID`,
	"secretsmanager": `ExternalSecretRotationRoleArn resource/Type`,
	"ssm": `AccessRequestId AutoApprove DocumentCategories DocumentType DocumentVersion InventoryTypeName
		NodeAccountId NodeOrgId SessionDocumentAccessCheck SourceInstanceARN SyncType`,
	"sts": `AWSServiceName RequestContext/ RequestContextProviders TaskPolicyArn`,

	// These describe a role session, so AWS sets them in calls to any service.
	"codebuild":     `BuildArn ProjectArn`,
	"ec2":           `RoleDelivery SourceInstanceArn`,
	"glue":          `CredentialIssuingService RoleAssumedBy`,
	"identitystore": `UserId`,
	"lambda":        `SourceFunctionArn`,
}

// laterKeys continues neverSetKeys, and takes all further keys. "kmsd migrate" of f8cddcc2 copies policies
// with them, so it must not begin to refuse those.
var laterKeys = map[string]string{
	"aws": `IdentityCenterInstanceArn IdentityStoreArn OriginIdentity/ TransactionContext/ WorkloadAttestation/`,
	"sts": `IdentityTokenScope`,
}

var (
	neverSet = sync.OnceValue(func() *Catalog { return newCatalog(qualified(neverSetKeys)) })
	later    = sync.OnceValue(func() *Catalog { return newCatalog(qualified(laterKeys)) })
)

// NeverSet reports whether a condition key, in any letter case, can have a value at AWS but never has
// one in kmsd. It is false for misspelled keys, and for keys of other services' own calls, such as s3:prefix.
func NeverSet(key string) bool { return neverSet().Has(key) || later().Has(key) }

// BlocksMigration reports whether a key is never set, and "kmsd migrate" refuses a restriction by it.
func BlocksMigration(key string) bool { return neverSet().Has(key) }

// NeverTrue reports whether a condition key, in any letter case, is false or absent for every caller.
func NeverTrue(key string) bool { return strings.EqualFold(key, "aws:MultiFactorAuthPresent") }

// ValueWarning returns the warning about a condition key that is never set or never true, and otherwise "".
func ValueWarning(key string) string {
	switch {
	case NeverSet(key):
		return "kmsd never sets " + key + ". An Allow or a Deny that needs its value never applies, " +
			"and a test such as StringNotEquals or StringEqualsIfExists on it is true for every caller."
	case NeverTrue(key):
		return key + " is never true in kmsd, even after a login with a second factor, so no caller can meet a requirement for it. " +
			"To require a second factor, use kmsd team update with --require-claim."
	}
	return ""
}
