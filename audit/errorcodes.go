package audit

import "github.com/kmsd/kmsd/internal/awstypes"

// recordedCodes maps the errors that CloudTrail records under a different name than the client
// gets. For IAM and STS that is the exception's name in the API model instead of its query protocol
// code.
var recordedCodes = map[string]string{
	awstypes.CodeAccessDenied:           "AccessDenied",
	awstypes.CodeConcurrentModification: "ConcurrentModificationException",
	awstypes.CodeDeleteConflict:         "DeleteConflictException",
	awstypes.CodeEntityAlreadyExists:    "EntityAlreadyExistsException",
	awstypes.CodeEntityLimitExceeded:    "LimitExceededException",
	awstypes.CodeFeatureDisabled:        "FeatureDisabledException",
	awstypes.CodeFeatureEnabled:         "FeatureEnabledException",
	awstypes.CodeIDPCommunication:       "IDPCommunicationErrorException",
	awstypes.CodeIDPRejectedClaim:       "IDPRejectedClaimException",
	awstypes.CodeInvalidIdentityToken:   "InvalidIdentityTokenException",
	awstypes.CodeInvalidInput:           "InvalidInputException",
	awstypes.CodeNoSuchEntity:           "NoSuchEntityException",
	awstypes.CodePackedPolicyTooLarge:   "PackedPolicyTooLargeException",
	awstypes.CodePolicyNotAttachable:    "PolicyNotAttachableException",
	awstypes.CodeQueryMalformedPolicy:   "MalformedPolicyDocumentException",
	awstypes.CodeReportNotPresent:       "CredentialReportNotPresentException",
	awstypes.CodeUnmodifiableEntity:     "UnmodifiableEntityException",
}
