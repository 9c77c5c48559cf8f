package audit

import "github.com/kmsd/kmsd/internal/awstypes"

// recordedCodes maps the errors that CloudTrail records under a different name than the client
// gets. For IAM and STS that is the exception's name in the API model instead of its query protocol
// code.
var recordedCodes = map[string]string{
	kms.CodeAccessDenied:           "AccessDenied",
	kms.CodeConcurrentModification: "ConcurrentModificationException",
	kms.CodeDeleteConflict:         "DeleteConflictException",
	kms.CodeEntityAlreadyExists:    "EntityAlreadyExistsException",
	kms.CodeEntityLimitExceeded:    "LimitExceededException",
	kms.CodeFeatureDisabled:        "FeatureDisabledException",
	kms.CodeFeatureEnabled:         "FeatureEnabledException",
	kms.CodeIDPCommunication:       "IDPCommunicationErrorException",
	kms.CodeIDPRejectedClaim:       "IDPRejectedClaimException",
	kms.CodeInvalidIdentityToken:   "InvalidIdentityTokenException",
	kms.CodeInvalidInput:           "InvalidInputException",
	kms.CodeNoSuchEntity:           "NoSuchEntityException",
	kms.CodePackedPolicyTooLarge:   "PackedPolicyTooLargeException",
	kms.CodePolicyNotAttachable:    "PolicyNotAttachableException",
	kms.CodeQueryMalformedPolicy:   "MalformedPolicyDocumentException",
	kms.CodeReportNotPresent:       "CredentialReportNotPresentException",
	kms.CodeUnmodifiableEntity:     "UnmodifiableEntityException",
}
