package kmsclient

import (
	"errors"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A refusal identifies an error that shares its code with others, so that the protocol tells them
// apart only by their messages. It has the start of the message, because the rest may quote a name
// from the request.
type refusal struct{ code, start string }

// These must also match the responses of f8cddcc2.
var (
	keyDenied       = refusal{awstypes.CodeAccessDenied, "Access to KMS is not allowed"}
	unknownFunction = refusal{awstypes.CodeAccessDenied, "Secrets Manager cannot invoke the specified Lambda function"}
	secretDeleted   = refusal{"InvalidRequestException", "You can't perform this operation on the secret because it was marked for deletion"}
	tooManyVersions = refusal{awstypes.CodeLimitExceeded, "You exceeded the maximum number of versions of a secret"}
	tooManyKeys     = refusal{awstypes.CodeLimitExceeded, "You have exceeded the number of KMS keys"}
	unqualifiedName = refusal{awstypes.CodeValidation, "Parameter name must be a fully qualified name"}
	lockout         = refusal{awstypes.CodeMalformedPolicy, "The new key policy will not allow you to update the key policy"}
	upgrading       = refusal{awstypes.CodeServiceUnavailable, "The cluster is being upgraded"}
	versionTooOld   = refusal{awstypes.CodeServiceUnavailable, "The cluster is being upgraded, and its version is too old"}
	retiredMaterial = refusal{awstypes.CodeInvalidState, "The key material "}
	badPrincipals   = refusal{awstypes.CodeMalformedPolicy, "Policy contains a statement with one or more invalid principals"}
)

func (r refusal) matches(code, message string) bool {
	return code == r.code && strings.HasPrefix(message, r.start)
}

func (r refusal) caused(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && r.matches(api.ErrorCode(), api.ErrorMessage())
}

// IsUnknownFunction reports whether RotateSecret has failed because the rotation function is not
// registered for the caller's account.
func IsUnknownFunction(err error) bool { return unknownFunction.caused(err) }

// IsUpgrading reports whether a response says that the cluster's version is too old for the call.
func IsUpgrading(code, message string) bool { return upgrading.matches(code, message) }

// IsLockout reports whether a key policy was refused because the caller could not change it afterward.
func IsLockout(err error) bool { return lockout.caused(err) }

// HasInvalidPrincipals reports whether a key policy was refused because it names a principal that does not exist.
func HasInvalidPrincipals(err error) bool { return badPrincipals.caused(err) }
