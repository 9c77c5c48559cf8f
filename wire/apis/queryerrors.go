package apis

import "github.com/kmsd/kmsd/internal/awstypes"

// queryErrors maps error codes to their query protocol equivalents, where they differ.
var queryErrors = map[string]string{
	awstypes.CodeAccessDenied:          awstypes.CodeQueryAccessDenied,
	awstypes.CodeIncompleteSignature:   awstypes.CodeQueryIncompleteSignature,
	awstypes.CodeInternal:              awstypes.CodeQueryInternalFailure,
	awstypes.CodeInvalidSignature:      awstypes.CodeQuerySignatureDoesNotMatch,
	awstypes.CodeLimitExceeded:         awstypes.CodeEntityLimitExceeded,
	awstypes.CodeMalformedPolicy:       awstypes.CodeQueryMalformedPolicy,
	awstypes.CodeMissingAuthentication: awstypes.CodeQueryMissingAuthentication,
	awstypes.CodeSerialization:         awstypes.CodeQueryMalformedInput,
	awstypes.CodeServiceUnavailable:    awstypes.CodeQueryServiceUnavailable,
	awstypes.CodeThrottling:            awstypes.CodeQueryThrottling,
	awstypes.CodeUnknownOperation:      awstypes.CodeQueryInvalidAction,
	awstypes.CodeUnrecognizedClient:    awstypes.CodeQueryInvalidClientTokenID,
	awstypes.CodeValidation:            awstypes.CodeQueryValidationError,
}
