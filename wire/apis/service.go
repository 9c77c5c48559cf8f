// Package apis describes the services that kmsd serves, one file for each. Routing, error formats,
// the refusal of other services, policy validation, the AWS managed policies and the generated
// documentation all read these descriptions. The handlers are in the packages below service.
//
// The descriptions are constant. An attacker chooses only the names that are looked up, and can
// learn which services and operations exist.
package apis

import (
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire"
)

// A Protocol is the wire protocol of a service.
type Protocol uint8

const (
	// JSON is awsJson 1.1, in which the X-Amz-Target header names the operation.
	JSON Protocol = iota
	// Query is the query protocol: form-encoded requests and XML responses.
	Query
	// Admin is the protocol of kmsd's own API, in which the method and path name the operation.
	Admin
	// TTLV is the protocol of KMIP, which has its own listener and is not served over HTTP.
	TTLV
)

// A Scope says which Regions the signature of a call may name.
type Scope uint8

const (
	// Regional accepts the Regions that the HTTP server is configured for. A host name that contains
	// a Region allows only that one.
	Regional Scope = iota
	// ServedRegions is like Regional, and also requires that the cluster serves the Region. It is
	// for services that store resources by Region.
	ServedRegions
	// AnyRegion accepts every well-formed Region.
	AnyRegion
	// Global is like AnyRegion, but every call counts as one to us-east-1.
	Global
)

// A Service describes one API. It must not be changed once it is in a Catalog.
type Service struct {
	// Name is the name in credential scopes and the prefix of actions: "kms".
	Name string
	// ID is the service ID of AWS's SDKs: "KMS", "Secrets Manager". It is empty for other services.
	ID string
	// Title is the full name: "AWS Key Management Service".
	Title string
	Scope Scope

	Protocol Protocol
	// TargetPrefixes are the accepted values of X-Amz-Target before the last dot. JSON only.
	TargetPrefixes []string
	// Version and XMLNamespace identify the API in requests and responses. Query only.
	Version, XMLNamespace string
	// OffersJSON is set if a client can ask for JSON responses with the Accept header. Query only.
	OffersJSON bool

	// Operations is the table of the service's package below wire.
	Operations []wire.Operation
	// FastPath names the operations that clients call many times a second. The HTTP/1.1 fast path does
	// not notice a client disconnecting, so they must be short, or writes, which continue anyway. JSON only.
	FastPath []string

	// Errors describes the codes that package awstypes lacks, or that this service sends differently.
	Errors map[string]awstypes.CodeInfo
	// RenamedErrors maps codes of package awstypes to this service's codes for the same errors.
	RenamedErrors map[string]string

	// The remaining fields are for policies. Names have no service prefix, and come from AWS's
	// "Service Authorization Reference" of September 2026.

	// OtherActions are the actions that are not in Operations: those that are only permissions, and
	// those of operations that kmsd does not know.
	OtherActions []string
	// NotActions are the operations for which no action of the same name exists.
	NotActions []string
	// ConditionKeys are the keys that kmsd sets, and AWS's other keys. A key that ends in / or : is
	// a prefix.
	ConditionKeys []string
	// NamedKeys are the prefixes that are followed by a name that callers choose, such as a tag key.
	// MultivaluedKeys are the keys that hold a set. Both affect how conditions are evaluated.
	NamedKeys, MultivaluedKeys []string
	// ReadOnlyAccess, SecurityAudit and ViewOnlyAccess are the service's actions in the AWS managed
	// policies of these names.
	ReadOnlyAccess, SecurityAudit, ViewOnlyAccess []string
	// ManagedPolicies are the AWS managed policies for this service.
	ManagedPolicies []ManagedPolicy
}

// A ManagedPolicy is the source of an AWS managed policy. Its ID and creation time are AWS's, and
// its text is limited to the actions that kmsd knows (AWS: "AWS managed policy reference").
type ManagedPolicy struct {
	ID, Name, Description, Text string
	Created                     time.Time
}

// IsAWS reports whether the service is one of AWS's.
func (s *Service) IsAWS() bool { return s.Protocol == JSON || s.Protocol == Query }

// EndpointVariable returns the environment variable that sets the SDKs' endpoint for only this
// service (AWS SDKs and Tools: "Service-specific endpoints").
func (s *Service) EndpointVariable() string {
	return "AWS_ENDPOINT_URL_" + strings.ToUpper(strings.ReplaceAll(s.ID, " ", "_"))
}

// ErrorInfo describes how the service sends an error code.
func (s *Service) ErrorInfo(code string) awstypes.CodeInfo {
	if info, ok := s.Errors[code]; ok {
		return info
	}
	return awstypes.Info(code)
}

// RenameError returns e with the code that the service uses for it.
func (s *Service) RenameError(e *awstypes.Error) *awstypes.Error {
	if code, ok := s.RenamedErrors[e.Code]; ok {
		return &awstypes.Error{Code: code, Message: e.Message}
	}
	return e
}
