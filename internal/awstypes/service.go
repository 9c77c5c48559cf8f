package awstypes

import "strings"

// The tags that define a service role and its sessions. They must be spelled exactly like this,
// even though IAM otherwise compares tag keys case-insensitively.
const (
	// ServiceTag, on a role of the operator account, names the service that the role represents.
	ServiceTag = "kmsd:service"
	// CallerTag is the session tag with the account on whose behalf the service uses keys.
	CallerTag = "kmsd:account"
	// SourceARNTag and SourceAccountTag are the session tags with the resource on whose behalf the
	// service calls, and that resource's account.
	SourceARNTag     = "kmsd:source-arn"
	SourceAccountTag = "kmsd:source-account"
	// ServiceTagPrefix is the common prefix of these tags.
	ServiceTagPrefix = "kmsd:"
)

// ManagedAliasPrefix starts the names of the aliases of AWS managed keys; the name of
// the service follows.
const ManagedAliasPrefix = AliasPrefix + "aws/"

// Service is a service that uses keys for an account other than its role's.
type Service struct {
	Name string // "s3"
	// Region is the Region of the call.
	Region string
	// Caller is the account for which the service uses keys.
	Caller string
	// SourceARN and SourceAccount are aws:SourceArn and aws:SourceAccount. They are empty if the
	// session does not set them.
	SourceARN, SourceAccount string
	// Operator is the account of the service's role. Session is the ARN of the calling role
	// session.
	Operator, Session string
}

// ServiceSuffix is the suffix of service principals.
const ServiceSuffix = ".amazonaws.com"

// Principal is the service principal, such as s3.amazonaws.com.
func (s *Service) Principal() string { return s.Name + ServiceSuffix }

// Via is the service principal in the call's Region, such as
// s3.us-east-1.amazonaws.com (AWS KMS: kms:ViaService).
func (s *Service) Via() string { return s.Name + "." + s.Region + ServiceSuffix }

// Is reports whether principal names the service, either globally or in the call's Region.
func (s *Service) Is(principal string) bool {
	return principal == s.Principal() || principal == s.Via()
}

// maxServiceName bounds a service's name, in bytes.
const maxServiceName = 63

// ValidServiceName reports whether s can be a service's name: at most 63 lower-case letters, digits
// and hyphens, with no leading or trailing hyphen.
func ValidServiceName(s string) bool {
	return s != "" && len(s) <= maxServiceName && s[0] != '-' && s[len(s)-1] != '-' &&
		strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// AsService converts a session of a service role to the service principal, with that principal's
// account, ARN and type. Service must be set.
func (p Principal) AsService(region string) Principal {
	s := *p.Service
	s.Region = region
	p.Type, p.Account, p.ARN, p.Service = PrincipalService, s.Caller, s.Principal(), &s
	return p
}

// IsService reports whether the caller is a service acting on behalf of an account.
func (p *Principal) IsService() bool { return p.Type == PrincipalService }
