package secretsapi

import (
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func invalidParameter(message string) *awstypes.Error {
	return &awstypes.Error{Code: "InvalidParameterException", Message: message}
}

func invalidRequest(message string) *awstypes.Error {
	return &awstypes.Error{Code: "InvalidRequestException", Message: message}
}

func notFound(message string) *awstypes.Error {
	return &awstypes.Error{Code: "ResourceNotFoundException", Message: message}
}

func exists(message string) *awstypes.Error {
	return &awstypes.Error{Code: "ResourceExistsException", Message: message}
}

var (
	errInvalidName = &awstypes.Error{
		Code:    awstypes.CodeValidation,
		Message: "Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@!",
	}
	errDeleted = invalidRequest("You can't perform this operation on the secret because it was marked for deletion.")
	errReplica = invalidParameter("Operation not permitted on a replica secret. Call must be made in primary secret's region.")

	errKMSDenied  = &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "Access to KMS is not allowed"}
	errDefaultKey = invalidRequest("You can't access a secret from a different AWS account if you encrypt the secret " +
		"with the default KMS service key.")
)

func noVersion(id string) *awstypes.Error {
	return notFound("Secrets Manager can't find the specified secret value for VersionId: " + id)
}

// refusal returns err if it is a response about the call's resources or permissions. It returns nil
// for other errors, such as throttling, after which a retry may succeed.
func refusal(err error) *awstypes.Error {
	refused, ok := errors.AsType[*awstypes.Error](err)
	if !ok {
		return nil
	}
	switch refused.Code {
	case awstypes.CodeThrottling, awstypes.CodeInternal, awstypes.CodeServiceUnavailable:
		return nil
	}
	return refused
}

const codeEncryptionFailure = "EncryptionFailure"

func encryptionError(err error) error { return kmsError(err, codeEncryptionFailure, "encrypt") }

func decryptionError(err error) error { return kmsError(err, "DecryptionFailure", "decrypt") }

// kmsError converts the error of a KMS call, which may be nil.
func kmsError(err error, code, verb string) error {
	refused := refusal(err)
	switch {
	case refused == nil:
		return err
	case refused.Code == awstypes.CodeAccessDenied:
		return errKMSDenied
	}
	return &awstypes.Error{Code: code, Message: "Secrets Manager can't " + verb + " the secret value: " + refused.Message +
		" (Service: AWSKMS; Status Code: 400; Error Code: " + refused.Code + ")"}
}

func isDenial(err error) bool {
	return errors.Is(err, &awstypes.Error{Code: awstypes.CodeAccessDenied})
}
