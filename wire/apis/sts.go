package apis

import (
	"strings"

	wire "github.com/kmsd/kmsd/wire/sts"
)

// STS describes AWS STS.
var STS = &Service{
	Name:          wire.ServiceName,
	ID:            "STS",
	Title:         "AWS Security Token Service",
	Scope:         Regional,
	Protocol:      Query,
	Version:       wire.APIVersion,
	XMLNamespace:  wire.Namespace,
	OffersJSON:    true,
	Operations:    wire.Operations(),
	RenamedErrors: queryErrors,

	OtherActions: strings.Fields(`AssumeRoot GetDelegatedAccessToken GetServiceBearerToken SetContext SetSourceIdentity
		TagGetWebIdentityToken TagSession`),
	ConditionKeys: strings.Fields(`AWSServiceName DurationSeconds ExternalId IdentityTokenAudience IdentityTokenScope RequestContext/
		RequestContextProviders RoleAuthorizedByIdp RoleSessionName SigningAlgorithm SourceIdentity SubjectMode TaskPolicyArn
		TokenType TransitiveTagKeys`),
	MultivaluedKeys: []string{"IdentityTokenAudience", "TransitiveTagKeys"},

	ReadOnlyAccess: []string{"GetAccessKeyInfo", "GetCallerIdentity"},
	SecurityAudit:  []string{"GetAccessKeyInfo"},
}
