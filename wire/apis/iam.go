package apis

import (
	"strings"
	"time"

	wire "github.com/kmsd/kmsd/wire/iam"
)

// IAM describes AWS IAM. AWS accepts only signatures for us-east-1, but a client with a custom
// endpoint signs for its configured Region.
var IAM = &Service{
	Name:          wire.ServiceName,
	ID:            "IAM",
	Title:         "AWS Identity and Access Management",
	Scope:         Global,
	Protocol:      Query,
	Version:       wire.APIVersion,
	XMLNamespace:  wire.Namespace,
	Operations:    wire.Operations(),
	RenamedErrors: queryErrors,

	OtherActions: strings.Fields(`AcceptDelegationRequest AssociateDelegationRequest ChangePassword CreateDelegationRequest
		CreateLoginProfile CreateServiceLinkedRole CreateServiceSpecificCredential CreateVirtualMFADevice
		DeactivateMFADevice DeleteCloudFrontPublicKey DeleteSSHPublicKey DeleteServerCertificate
		DeleteServiceLinkedRole DeleteServiceSpecificCredential DeleteSigningCertificate DeleteVirtualMFADevice
		DisableOrganizationsRootCredentialsManagement DisableOrganizationsRootSessions EnableMFADevice
		EnableOrganizationsRootCredentialsManagement EnableOrganizationsRootSessions
		GenerateOrganizationsAccessReport GetAccountEmailAddress GetAccountName GetAccountProperties
		GetCloudFrontPublicKey GetDelegationRequest GetHumanReadableSummary GetRoleTemplateVersion
		GetSSHPublicKey GetServiceLinkedRoleDeletionStatus ListCloudFrontPublicKeys ListDelegationRequests
		ListOrganizationsFeatures ListSTSRegionalEndpointsStatus ListServerCertificateTags PassRole
		PutAccountProperties RejectDelegationRequest ResetServiceSpecificCredential ResyncMFADevice
		SendDelegationToken SetSTSRegionalEndpointStatus SetSecurityTokenServicePreferences TagMFADevice
		TagServerCertificate UntagMFADevice UntagServerCertificate UpdateAccountEmailAddress UpdateAccountName
		UpdateCloudFrontPublicKey UpdateLoginProfile UpdateSSHPublicKey UpdateServerCertificate
		UpdateServiceSpecificCredential UpdateSigningCertificate UploadCloudFrontPublicKey UploadSSHPublicKey
		UploadServerCertificate UploadSigningCertificate`),
	ConditionKeys: strings.Fields(`AWSServiceName AccountPropertyNamespaces AssociatedResourceArn DelegationDuration DelegationRequestOwner
		FIDO-FIPS-140-2-certification FIDO-FIPS-140-3-certification FIDO-certification NotificationChannel
		OrganizationsPolicyId PassedToService PermissionsBoundary PolicyARN RegisterSecurityKey ResourceTag/
		RoleTemplateARN ServiceSpecificCredentialAgeDays ServiceSpecificCredentialServiceName TemplateArn`),
	NamedKeys: []string{"PrincipalTag/", "RequestTag/", "ResourceTag/"},

	ReadOnlyAccess: []string{"Generate*", "Get*", "List*", "Simulate*"},
	SecurityAudit: strings.Fields(`GenerateCredentialReport GenerateServiceLastAccessedDetails Get* List*
		SimulateCustomPolicy SimulatePrincipalPolicy`),
	ViewOnlyAccess: []string{"GetAccountSummary", "GetLoginProfile", "List*"},
	ManagedPolicies: []ManagedPolicy{{
		ID: "ANPAI7XKCFMBPM3QQRRVQ", Name: "IAMFullAccess", Created: time.Date(2015, time.February, 6, 18, 40, 38, 0, time.UTC),
		Description: "Provides full access to IAM via the AWS Management Console.",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{"Effect": "Allow", "Action": "iam:*", "Resource": "*"}]
}`,
	}, {
		ID: "ANPAJKSO7NDY4T57MWDSQ", Name: "IAMReadOnlyAccess", Created: time.Date(2015, time.February, 6, 18, 40, 39, 0, time.UTC),
		Description: "Provides read only access to IAM via the AWS Management Console.",
		Text: `{
  "Version": "2012-10-17",
  "Statement": [{
    "Effect": "Allow",
    "Action": ["iam:GenerateCredentialReport", "iam:GenerateServiceLastAccessedDetails", "iam:Get*", "iam:List*", "iam:SimulateCustomPolicy", "iam:SimulatePrincipalPolicy"],
    "Resource": "*"
  }]
}`,
	}},
}
