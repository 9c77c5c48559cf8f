package awstypes

import (
	"errors"
	"net/http"
	"strings"
)

// Error is an error response for a client: a code from the table below and, for most codes, a
// message. Errors are compared by code, so an Error keeps its identity when it is forwarded between
// nodes.
type Error struct {
	Code string
	// Message is the text for the client. It is empty for the errors that AWS returns without a
	// message.
	Message string
}

// Error returns "Code: Message", or the bare code.
func (e *Error) Error() string {
	if e.Message == "" {
		return e.Code
	}
	return e.Code + ": " + e.Message
}

// maxMessage limits an error message, in bytes. Messages echo the caller's input, some of them once
// for each violated constraint. The limit leaves AWS's message intact for a policy that is just too
// long: 131,073 characters of up to two bytes each.
const maxMessage = 257 << 10

// shortened returns e with a message of at most maxMessage bytes. It keeps both ends, because the
// reason usually follows the value that was refused.
func (e *Error) shortened() *Error {
	if len(e.Message) <= maxMessage {
		return e
	}
	const gap = "[...]"
	keep := (maxMessage - len(gap)) / 2
	head, tail := e.Message[:keep], e.Message[len(e.Message)-keep:]
	return &Error{Code: e.Code, Message: strings.ToValidUTF8(head, "") + gap + strings.ToValidUTF8(tail, "")}
}

// Is makes errors.Is compare only the code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// The error codes that kmsd returns. Codes that only the query protocol (IAM, STS) uses come last.
const (
	CodeAccessDenied          = "AccessDeniedException"
	CodeAlreadyExists         = "AlreadyExistsException"
	CodeConflict              = "ConflictException"
	CodeDependencyTimeout     = "DependencyTimeoutException"
	CodeDisabled              = "DisabledException"
	CodeDryRun                = "DryRunOperationException"
	CodeExpiredImportToken    = "ExpiredImportTokenException"
	CodeExpiredToken          = "ExpiredTokenException"
	CodeIncompleteSignature   = "IncompleteSignatureException"
	CodeIncorrectKeyMaterial  = "IncorrectKeyMaterialException"
	CodeIncorrectKey          = "IncorrectKeyException"
	CodeInternal              = "KMSInternalException"
	CodeInvalidAliasName      = "InvalidAliasNameException"
	CodeInvalidArn            = "InvalidArnException"
	CodeInvalidCiphertext     = "InvalidCiphertextException"
	CodeInvalidGrantID        = "InvalidGrantIdException"
	CodeInvalidGrantToken     = "InvalidGrantTokenException"
	CodeInvalidImportToken    = "InvalidImportTokenException"
	CodeInvalidKeyUsage       = "InvalidKeyUsageException"
	CodeInvalidMarker         = "InvalidMarkerException"
	CodeInvalidSignature      = "InvalidSignatureException"
	CodeInvalidState          = "KMSInvalidStateException"
	CodeKMSInvalidMac         = "KMSInvalidMacException"
	CodeKMSInvalidSignature   = "KMSInvalidSignatureException"
	CodeKeyUnavailable        = "KeyUnavailableException"
	CodeLimitExceeded         = "LimitExceededException"
	CodeMalformedPolicy       = "MalformedPolicyDocumentException"
	CodeMissingAuthentication = "MissingAuthenticationTokenException"
	CodeNotAuthorized         = "NotAuthorizedException"
	CodeNotFound              = "NotFoundException"
	CodeRequestTooLarge       = "RequestEntityTooLargeException"
	CodeSerialization         = "SerializationException"
	CodeServiceUnavailable    = "ServiceUnavailableException"
	CodeTag                   = "TagException"
	CodeThrottling            = "ThrottlingException"
	CodeUnknownOperation      = "UnknownOperationException"
	CodeUnrecognizedClient    = "UnrecognizedClientException"
	CodeUnsupportedOperation  = "UnsupportedOperationException"
	CodeValidation            = "ValidationException"

	// CodeQuorum and CodeTokenInvalid are specific to kmsd: AWS has neither cluster members nor
	// join tokens.
	CodeQuorum       = "QuorumAtRiskException"
	CodeTokenInvalid = "InvalidJoinTokenException"

	CodeCustomKeyStoreNotFound     = "CustomKeyStoreNotFoundException"
	CodeCustomKeyStoreInvalidState = "CustomKeyStoreInvalidStateException"
	CodeCustomKeyStoreNameInUse    = "CustomKeyStoreNameInUseException"
	CodeCustomKeyStoreHasKeys      = "CustomKeyStoreHasCMKsException"
	CodeCloudHSMNotFound           = "CloudHsmClusterNotFoundException"
	CodeCloudHSMInUse              = "CloudHsmClusterInUseException"
	CodeCloudHSMInvalid            = "CloudHsmClusterInvalidConfigurationException"
	CodeCloudHSMNotActive          = "CloudHsmClusterNotActiveException"
	CodeCloudHSMNotRelated         = "CloudHsmClusterNotRelatedException"
	CodeXksKeyInUse                = "XksKeyAlreadyInUseException"
	CodeXksKeyInvalid              = "XksKeyInvalidConfigurationException"
	CodeXksKeyNotFound             = "XksKeyNotFoundException"
	CodeXksIncorrectCredential     = "XksProxyIncorrectAuthenticationCredentialException"
	CodeXksInvalidConfiguration    = "XksProxyInvalidConfigurationException"
	CodeXksInvalidResponse         = "XksProxyInvalidResponseException"
	CodeXksEndpointInUse           = "XksProxyUriEndpointInUseException"
	CodeXksURIInUse                = "XksProxyUriInUseException"
	CodeXksUnreachable             = "XksProxyUriUnreachableException"
	CodeXksServiceInUse            = "XksProxyVpcEndpointServiceInUseException"
	CodeXksServiceInvalid          = "XksProxyVpcEndpointServiceInvalidConfigurationException"
	CodeXksServiceNotFound         = "XksProxyVpcEndpointServiceNotFoundException"

	// CloudTrail's codes.
	CodeInvalidEventCategory    = "InvalidEventCategoryException"
	CodeInvalidLookupAttributes = "InvalidLookupAttributesException"
	CodeInvalidMaxResults       = "InvalidMaxResultsException"
	CodeInvalidNextToken        = "InvalidNextTokenException"
	CodeInvalidTimeRange        = "InvalidTimeRangeException"

	CodeNoSuchEntity           = "NoSuchEntity"
	CodeEntityAlreadyExists    = "EntityAlreadyExists"
	CodeDeleteConflict         = "DeleteConflict"
	CodeEntityLimitExceeded    = "LimitExceeded"
	CodeConcurrentModification = "ConcurrentModification"
	CodeIDPCommunication       = "IDPCommunicationError"
	CodeIDPRejectedClaim       = "IDPRejectedClaim"
	CodeFeatureDisabled        = "FeatureDisabled"
	CodeFeatureEnabled         = "FeatureEnabled"
	CodeOutboundDisabled       = "OutboundWebIdentityFederationDisabledException"
	CodeDurationEscalation     = "SessionDurationEscalationException"
	CodePayloadTooLarge        = "JWTPayloadSizeExceededException"
	CodeInsufficientLifetime   = "InsufficientSessionLifetime"
	CodeInvalidEncodedMessage  = "InvalidAuthorizationMessageException"
	CodeInvalidIdentityToken   = "InvalidIdentityToken"
	CodeInvalidInput           = "InvalidInput"
	CodeInvalidParameterValue  = "InvalidParameterValue"
	CodePackedPolicyTooLarge   = "PackedPolicyTooLarge"
	CodePolicyNotAttachable    = "PolicyNotAttachable"
	CodeReportNotPresent       = "ReportNotPresent"
	CodeUnmodifiableEntity     = "UnmodifiableEntity"

	// The query protocol's names for errors of the JSON services.
	CodeQueryAccessDenied          = "AccessDenied"
	CodeQueryExpiredToken          = "ExpiredToken"
	CodeQueryIncompleteSignature   = "IncompleteSignature"
	CodeQueryInternalFailure       = "InternalFailure"
	CodeQueryInvalidAction         = "InvalidAction"
	CodeQueryInvalidClientTokenID  = "InvalidClientTokenId"
	CodeQueryMalformedInput        = "MalformedInput"
	CodeQueryMalformedPolicy       = "MalformedPolicyDocument"
	CodeQueryMissingAction         = "MissingAction"
	CodeQueryMissingAuthentication = "MissingAuthenticationToken"
	CodeQueryServiceUnavailable    = "ServiceUnavailable"
	CodeQuerySignatureDoesNotMatch = "SignatureDoesNotMatch"
	CodeQueryThrottling            = "Throttling"
	CodeQueryValidationError       = "ValidationError"
)

// A Fault says whether the client or the server caused an error. It determines the query protocol's
// <Type> and whether the error is logged.
type Fault uint8

// The faults.
const (
	FaultClient Fault = iota
	FaultServer
)

// A CodeInfo describes how an error code is sent.
type CodeInfo struct {
	Status int // HTTP status
	Fault  Fault
	// CapitalMessage is set if the JSON body spells the field "Message", as errors of AWS's service
	// framework do, instead of "message".
	CapitalMessage bool
}

var codes = map[string]CodeInfo{
	CodeAccessDenied:          {http.StatusBadRequest, FaultClient, true},
	CodeAlreadyExists:         {http.StatusBadRequest, FaultClient, false},
	CodeConflict:              {http.StatusBadRequest, FaultClient, false},
	CodeDependencyTimeout:     {http.StatusInternalServerError, FaultServer, false},
	CodeDisabled:              {http.StatusBadRequest, FaultClient, false},
	CodeDryRun:                {http.StatusBadRequest, FaultClient, false},
	CodeExpiredImportToken:    {http.StatusBadRequest, FaultClient, false},
	CodeExpiredToken:          {http.StatusBadRequest, FaultClient, false},
	CodeIncompleteSignature:   {http.StatusBadRequest, FaultClient, false},
	CodeIncorrectKeyMaterial:  {http.StatusBadRequest, FaultClient, false},
	CodeIncorrectKey:          {http.StatusBadRequest, FaultClient, false},
	CodeInternal:              {http.StatusInternalServerError, FaultServer, false},
	CodeInvalidAliasName:      {http.StatusBadRequest, FaultClient, false},
	CodeInvalidArn:            {http.StatusBadRequest, FaultClient, false},
	CodeInvalidCiphertext:     {http.StatusBadRequest, FaultClient, false},
	CodeInvalidGrantID:        {http.StatusBadRequest, FaultClient, false},
	CodeInvalidGrantToken:     {http.StatusBadRequest, FaultClient, false},
	CodeInvalidImportToken:    {http.StatusBadRequest, FaultClient, false},
	CodeInvalidKeyUsage:       {http.StatusBadRequest, FaultClient, false},
	CodeInvalidMarker:         {http.StatusBadRequest, FaultClient, false},
	CodeInvalidSignature:      {http.StatusBadRequest, FaultClient, false},
	CodeInvalidState:          {http.StatusBadRequest, FaultClient, false},
	CodeKMSInvalidMac:         {http.StatusBadRequest, FaultClient, false},
	CodeKMSInvalidSignature:   {http.StatusBadRequest, FaultClient, false},
	CodeKeyUnavailable:        {http.StatusInternalServerError, FaultServer, false},
	CodeLimitExceeded:         {http.StatusBadRequest, FaultClient, false},
	CodeMalformedPolicy:       {http.StatusBadRequest, FaultClient, false},
	CodeMissingAuthentication: {http.StatusBadRequest, FaultClient, false},
	CodeNotAuthorized:         {http.StatusBadRequest, FaultClient, false},
	CodeNotFound:              {http.StatusBadRequest, FaultClient, false},
	CodeRequestTooLarge:       {http.StatusRequestEntityTooLarge, FaultClient, false},
	CodeSerialization:         {http.StatusBadRequest, FaultClient, true},
	CodeServiceUnavailable:    {http.StatusServiceUnavailable, FaultServer, false},
	CodeTag:                   {http.StatusBadRequest, FaultClient, false},
	CodeThrottling:            {http.StatusBadRequest, FaultClient, false},
	CodeUnknownOperation:      {http.StatusBadRequest, FaultClient, false},
	CodeUnrecognizedClient:    {http.StatusBadRequest, FaultClient, false},
	CodeUnsupportedOperation:  {http.StatusBadRequest, FaultClient, false},
	CodeValidation:            {http.StatusBadRequest, FaultClient, false},

	CodeQuorum:       {http.StatusBadRequest, FaultClient, false},
	CodeTokenInvalid: {http.StatusBadRequest, FaultClient, false},

	CodeCustomKeyStoreNotFound:     {http.StatusBadRequest, FaultClient, false},
	CodeCustomKeyStoreInvalidState: {http.StatusBadRequest, FaultClient, false},
	CodeCustomKeyStoreNameInUse:    {http.StatusBadRequest, FaultClient, false},
	CodeCustomKeyStoreHasKeys:      {http.StatusBadRequest, FaultClient, false},
	CodeCloudHSMNotFound:           {http.StatusBadRequest, FaultClient, false},
	CodeCloudHSMInUse:              {http.StatusBadRequest, FaultClient, false},
	CodeCloudHSMInvalid:            {http.StatusBadRequest, FaultClient, false},
	CodeCloudHSMNotActive:          {http.StatusBadRequest, FaultClient, false},
	CodeCloudHSMNotRelated:         {http.StatusBadRequest, FaultClient, false},
	CodeXksKeyInUse:                {http.StatusBadRequest, FaultClient, false},
	CodeXksKeyInvalid:              {http.StatusBadRequest, FaultClient, false},
	CodeXksKeyNotFound:             {http.StatusBadRequest, FaultClient, false},
	CodeXksIncorrectCredential:     {http.StatusBadRequest, FaultClient, false},
	CodeXksInvalidConfiguration:    {http.StatusBadRequest, FaultClient, false},
	CodeXksInvalidResponse:         {http.StatusBadRequest, FaultClient, false},
	CodeXksEndpointInUse:           {http.StatusBadRequest, FaultClient, false},
	CodeXksURIInUse:                {http.StatusBadRequest, FaultClient, false},
	CodeXksUnreachable:             {http.StatusBadRequest, FaultClient, false},
	CodeXksServiceInUse:            {http.StatusBadRequest, FaultClient, false},
	CodeXksServiceInvalid:          {http.StatusBadRequest, FaultClient, false},
	CodeXksServiceNotFound:         {http.StatusBadRequest, FaultClient, false},

	CodeInvalidEventCategory:    {http.StatusBadRequest, FaultClient, false},
	CodeInvalidLookupAttributes: {http.StatusBadRequest, FaultClient, false},
	CodeInvalidMaxResults:       {http.StatusBadRequest, FaultClient, false},
	CodeInvalidNextToken:        {http.StatusBadRequest, FaultClient, false},
	CodeInvalidTimeRange:        {http.StatusBadRequest, FaultClient, false},

	CodeNoSuchEntity:           {http.StatusNotFound, FaultClient, false},
	CodeEntityAlreadyExists:    {http.StatusConflict, FaultClient, false},
	CodeDeleteConflict:         {http.StatusConflict, FaultClient, false},
	CodeEntityLimitExceeded:    {http.StatusConflict, FaultClient, false},
	CodeConcurrentModification: {http.StatusConflict, FaultClient, false},
	CodeIDPCommunication:       {http.StatusBadRequest, FaultClient, false},
	CodeIDPRejectedClaim:       {http.StatusForbidden, FaultClient, false},
	CodeFeatureDisabled:        {http.StatusNotFound, FaultClient, false},
	CodeFeatureEnabled:         {http.StatusConflict, FaultClient, false},
	CodeOutboundDisabled:       {http.StatusForbidden, FaultClient, false},
	CodeDurationEscalation:     {http.StatusForbidden, FaultClient, false},
	CodePayloadTooLarge:        {http.StatusBadRequest, FaultClient, false},
	CodeInsufficientLifetime:   {http.StatusBadRequest, FaultClient, false},
	CodeInvalidEncodedMessage:  {http.StatusBadRequest, FaultClient, false},
	CodeInvalidIdentityToken:   {http.StatusBadRequest, FaultClient, false},
	CodeInvalidInput:           {http.StatusBadRequest, FaultClient, false},
	CodeInvalidParameterValue:  {http.StatusBadRequest, FaultClient, false},
	CodePackedPolicyTooLarge:   {http.StatusBadRequest, FaultClient, false},
	CodePolicyNotAttachable:    {http.StatusBadRequest, FaultClient, false},
	CodeReportNotPresent:       {http.StatusGone, FaultClient, false},
	CodeUnmodifiableEntity:     {http.StatusBadRequest, FaultClient, false},

	CodeQueryAccessDenied:          {http.StatusForbidden, FaultClient, false},
	CodeQueryExpiredToken:          {http.StatusForbidden, FaultClient, false},
	CodeQueryIncompleteSignature:   {http.StatusBadRequest, FaultClient, false},
	CodeQueryInternalFailure:       {http.StatusInternalServerError, FaultServer, false},
	CodeQueryInvalidAction:         {http.StatusBadRequest, FaultClient, false},
	CodeQueryInvalidClientTokenID:  {http.StatusForbidden, FaultClient, false},
	CodeQueryMalformedInput:        {http.StatusBadRequest, FaultClient, false},
	CodeQueryMalformedPolicy:       {http.StatusBadRequest, FaultClient, false},
	CodeQueryMissingAction:         {http.StatusBadRequest, FaultClient, false},
	CodeQueryMissingAuthentication: {http.StatusForbidden, FaultClient, false},
	CodeQueryServiceUnavailable:    {http.StatusServiceUnavailable, FaultServer, false},
	CodeQuerySignatureDoesNotMatch: {http.StatusForbidden, FaultClient, false},
	CodeQueryThrottling:            {http.StatusBadRequest, FaultClient, false},
	CodeQueryValidationError:       {http.StatusBadRequest, FaultClient, false},
}

// Info returns the description of a code. An unknown code is a bug in kmsd, and is treated as an
// internal error.
func Info(code string) CodeInfo {
	if info, ok := codes[code]; ok {
		return info
	}
	return CodeInfo{Status: http.StatusInternalServerError, Fault: FaultServer}
}

// Codes returns every code of the table.
func Codes() []string {
	out := make([]string, 0, len(codes))
	for c := range codes {
		out = append(out, c)
	}
	return out
}

// AsError converts err to the error response for the client. known is false if err is neither an
// Error nor one of the sentinel errors below. The response is then a generic KMSInternalException,
// and the caller should log err once. A message longer than 257 KiB is shortened in the middle.
func AsError(err error) (e *Error, known bool) {
	switch {
	case errors.Is(err, ErrOutcomeUnknown):
		return &Error{Code: CodeInternal, Message: "The outcome of this request is unknown."}, true
	case errors.Is(err, ErrUnavailable), errors.Is(err, ErrNotLeader):
		return &Error{Code: CodeServiceUnavailable, Message: "The service cannot serve the request now. Nothing was done."}, true
	case errors.As(err, &e):
		return e.shortened(), true
	}
	return &Error{Code: CodeInternal, Message: "The request was rejected because an internal exception occurred. The request can be retried."}, false
}

// Sentinel errors that the cluster returns to the packages that serve requests.
var (
	// ErrNotLeader is returned when a write reached a node that is not the leader. Nothing was
	// proposed.
	ErrNotLeader = errors.New("kmsd: this node is not the leader")
	// ErrUnavailable is returned when a node cannot prove that its state is
	// fresh, or when no leader could be reached. Nothing was proposed.
	ErrUnavailable = errors.New("kmsd: the node cannot serve now")
	// ErrOutcomeUnknown is returned when a write was proposed and may or may not have taken effect.
	ErrOutcomeUnknown = errors.New("kmsd: the outcome of the write is unknown")
)
