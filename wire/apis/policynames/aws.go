package policynames

// globalKeys lists the condition keys that belong to no service (AWS IAM: "AWS global condition
// context keys", September 2026; AWS STS API reference). OpenID Connect providers are treated as unknown services.
var globalKeys = map[string]string{
	"aws": `AssumedRoot CalledVia CalledViaAWSMCP CalledViaFirst CalledViaLast ChatbotSourceArn CurrentTime
		Ec2InstanceSourcePrivateIPv4 Ec2InstanceSourceVpc EpochTime FederatedProvider IdentityCenterInstanceArn IdentityStoreArn
		IsMcpServiceAction MultiFactorAuthAge MultiFactorAuthPresent OriginIdentity/ PrincipalAccount PrincipalArn PrincipalIsAWSService
		PrincipalOrgID PrincipalOrgPaths PrincipalServiceName PrincipalServiceNamesList PrincipalTag/
		PrincipalType RequestTag/ RequestedRegion ResourceAccount ResourceOrgID ResourceOrgPaths ResourceTag/
		SecureTransport SignInSessionArn SourceAccount SourceArn SourceIdentity SourceIp SourceOrgID SourceOrgPaths SourceOwner
		SourceVpc SourceVpcArn SourceVpce TagKeys TokenIssueTime TransactionContext/ UserAgent ViaAWSMCPService ViaAWSService
		VpcSourceIp VpceAccount VpceOrgID VpceOrgPaths WorkloadAttestation/ referer userid username`,
	"saml": `aud cn commonName doc eduorghomepageuri eduorgidentityauthnpolicyuri eduorglegalname eduorgsuperioruri
		eduorgwhitepagesuri edupersonaffiliation edupersonassurance edupersonentitlement edupersonnickname
		edupersonorgdn edupersonorgunitdn edupersonprimaryaffiliation edupersonprimaryorgunitdn
		edupersonprincipalname edupersonscopedaffiliation edupersontargetedid givenName iss mail name
		namequalifier organizationStatus primaryGroupSID sub sub_type surname uid x500UniqueIdentifier`,
}
