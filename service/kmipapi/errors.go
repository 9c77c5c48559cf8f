package kmipapi

import (
	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// failure returns an error whose code is the name of a result reason, which is how it appears in audit
// records and travels between nodes.
func failure(reason kmip.ResultReason, message string) *awstypes.Error {
	return &awstypes.Error{Code: ttlv.EnumStr(reason), Message: message}
}

func invalidMessage(message string) *awstypes.Error {
	return failure(kmip.ResultReasonInvalidMessage, message)
}
func invalidField(message string) *awstypes.Error {
	return failure(kmip.ResultReasonInvalidField, message)
}
func denied(message string) *awstypes.Error {
	return failure(kmip.ResultReasonPermissionDenied, message)
}
func illegal(message string) *awstypes.Error {
	return failure(kmip.ResultReasonIllegalOperation, message)
}

// unsupported returns the error for a feature, whose name starts a sentence.
func unsupported(feature string) *awstypes.Error {
	return failure(kmip.ResultReasonFeatureNotSupported, feature+" is not supported.")
}

var (
	errNoObject  = failure(kmip.ResultReasonItemNotFound, "The object does not exist.")
	errDestroyed = failure(kmip.ResultReasonItemNotFound, "The object was destroyed.")
	errNoClient  = &awstypes.Error{Code: awstypes.CodeUnrecognizedClient, Message: "The certificate's key belongs to no active KMIP client."}
)

// pipelineReasons are the result reasons for the errors of the pipeline and of KMS. A KMS key that is
// missing must not become Item Not Found: clients would conclude that they have no key, and create one.
var pipelineReasons = map[string]kmip.ResultReason{
	awstypes.CodeUnrecognizedClient: kmip.ResultReasonAuthenticationNotSuccessful,
	awstypes.CodeAccessDenied:       kmip.ResultReasonPermissionDenied,
	awstypes.CodeDisabled:           kmip.ResultReasonPermissionDenied,
	awstypes.CodeInvalidState:       kmip.ResultReasonPermissionDenied,
	awstypes.CodeNotFound:           kmip.ResultReasonPermissionDenied,
	awstypes.CodeAlreadyExists:      kmip.ResultReasonInvalidField,
}

// reasonFor returns the result reason of an error, and a message that has the code if the reason does not.
func reasonFor(e *awstypes.Error) (reason kmip.ResultReason, message string) {
	if own, err := ttlv.EnumByName(kmip.TagResultReason, e.Code); err == nil {
		return kmip.ResultReason(own), e.Message
	}
	reason, ok := pipelineReasons[e.Code]
	if !ok {
		reason = kmip.ResultReasonGeneralFailure
	}
	return reason, e.Code + ": " + e.Message
}
