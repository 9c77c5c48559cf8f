package apis

import "github.com/kmsd/kmsd/internal/awstypes"

// queryErrors maps error codes to their query protocol equivalents, where they differ.
var queryErrors = map[string]string{
	kms.CodeAccessDenied:          kms.CodeQueryAccessDenied,
	kms.CodeIncompleteSignature:   kms.CodeQueryIncompleteSignature,
	kms.CodeInternal:              kms.CodeQueryInternalFailure,
	kms.CodeInvalidSignature:      kms.CodeQuerySignatureDoesNotMatch,
	kms.CodeLimitExceeded:         kms.CodeEntityLimitExceeded,
	kms.CodeMalformedPolicy:       kms.CodeQueryMalformedPolicy,
	kms.CodeMissingAuthentication: kms.CodeQueryMissingAuthentication,
	kms.CodeSerialization:         kms.CodeQueryMalformedInput,
	kms.CodeServiceUnavailable:    kms.CodeQueryServiceUnavailable,
	kms.CodeThrottling:            kms.CodeQueryThrottling,
	kms.CodeUnknownOperation:      kms.CodeQueryInvalidAction,
	kms.CodeUnrecognizedClient:    kms.CodeQueryInvalidClientTokenID,
	kms.CodeValidation:            kms.CodeQueryValidationError,
}
