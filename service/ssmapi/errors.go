package ssmapi

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The error codes that several files use.
const (
	codeNotFound        = "ParameterNotFound"
	codeVersionNotFound = "ParameterVersionNotFound"
)

var (
	errNotFound  = refusal(codeNotFound, "") // AWS sends no message
	errNextToken = refusal("InvalidNextToken", "The specified token isn't valid.")
)

func refusal(code, message string) *awstypes.Error {
	return &awstypes.Error{Code: code, Message: message}
}

func invalid(message string) *awstypes.Error { return refusal(awstypes.CodeValidation, message) }

// keyError converts an error of a KMS call. Parameter Store passes denials on, and reports any other
// problem with the key as InvalidKeyId, with KMS's message.
func keyError(err error) error {
	if refused, ok := finalRefusal(err); ok && refused.Code != awstypes.CodeAccessDenied {
		return refusal("InvalidKeyId", refused.Message)
	}
	return err
}

// finalRefusal returns the error of a call to another service, unless a retry may succeed.
func finalRefusal(err error) (*awstypes.Error, bool) {
	refused, ok := errors.AsType[*awstypes.Error](err)
	if !ok {
		return nil, false
	}
	switch refused.Code {
	case awstypes.CodeThrottling, awstypes.CodeInternal, awstypes.CodeServiceUnavailable, awstypes.CodeKeyUnavailable, awstypes.CodeDependencyTimeout:
		return nil, false
	}
	return refused, true
}
