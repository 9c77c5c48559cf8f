package awstypes_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Every client error of the JSON services is HTTP 400, except the one for bodies
// that are too large; 500 and 503 are the service's own. IAM has 403, 404 and 409.
func TestStatuses(t *testing.T) {
	t.Parallel()
	want := map[string]int{
		"KMSInternalException": 500, "DependencyTimeoutException": 500, "KeyUnavailableException": 500,
		"ServiceUnavailableException": 503, "RequestEntityTooLargeException": 413,
		"MissingAuthenticationToken": 403, "SignatureDoesNotMatch": 403, "InvalidClientTokenId": 403, "ExpiredToken": 403,
		"ServiceUnavailable": 503, "InternalFailure": 500,
		"AccessDenied": 403, "ConcurrentModification": 409,
		"IDPRejectedClaim": 403, "OutboundWebIdentityFederationDisabledException": 403, "SessionDurationEscalationException": 403, "FeatureDisabled": 404, "FeatureEnabled": 409,
		"NoSuchEntity": 404, "EntityAlreadyExists": 409, "DeleteConflict": 409, "LimitExceeded": 409, "ReportNotPresent": 410,
	}
	for _, code := range awstypes.Codes() {
		status, ok := want[code]
		if !ok {
			status = http.StatusBadRequest
		}
		if got := awstypes.Info(code).Status; got != status {
			t.Errorf("%s: status %d, want %d", code, got, status)
		}
		if got := awstypes.Info(code).Fault == awstypes.FaultServer; got != (status >= 500) {
			t.Errorf("%s: server fault %v with status %d", code, got, status)
		}
	}
	for code := range want {
		if awstypes.Info(code).Status != want[code] {
			t.Errorf("%s is missing", code)
		}
	}
}

// The codes that are specific to kmsd are client errors, like AWS's own.
func TestOwnCodes(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"ConflictException", "InvalidJoinTokenException", "QuorumAtRiskException"} {
		if !slices.Contains(awstypes.Codes(), code) {
			t.Errorf("%s is missing", code)
		}
		if got := awstypes.Info(code); got.Status != 400 || got.Fault != awstypes.FaultClient {
			t.Errorf("%s: got %+v, want a client's error with status 400", code, got)
		}
	}
}

// An invalid signature or MAC is a client error with status 400, and differs from the error for an
// invalid request signature.
func TestInvalidSignatures(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"InvalidSignatureException", "KMSInvalidSignatureException", "KMSInvalidMacException"} {
		if !slices.Contains(awstypes.Codes(), code) {
			t.Errorf("%s is missing", code)
		}
	}
}

// The other errors of IAM and STS are client errors with status 400, which TestStatuses assumes of
// every code in the table.
func TestQueryCodes(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"InvalidAuthorizationMessageException", "InvalidInput", "InvalidParameterValue", "PackedPolicyTooLarge", "InsufficientSessionLifetime", "PolicyNotAttachable", "UnmodifiableEntity", "MalformedPolicyDocument", "MalformedInput"} {
		if !slices.Contains(awstypes.Codes(), code) {
			t.Errorf("%s is missing", code)
		}
	}
}

func TestCapitalMessage(t *testing.T) {
	t.Parallel()
	for _, code := range awstypes.Codes() {
		want := code == "AccessDeniedException" || code == "SerializationException"
		if got := awstypes.Info(code).CapitalMessage; got != want {
			t.Errorf("%s: CapitalMessage %v, want %v", code, got, want)
		}
	}
}

func TestUnknownCodeIsAnInternalFault(t *testing.T) {
	t.Parallel()
	if got := awstypes.Info("NoSuchCode"); got.Status != 500 || got.Fault != awstypes.FaultServer {
		t.Errorf("got %+v", got)
	}
}

func TestAsErrorHidesWhatIsNotForClients(t *testing.T) {
	t.Parallel()
	e, ok := awstypes.AsError(errors.New("open /var/lib/kmsd: secret detail"))
	if ok || e.Code != awstypes.CodeInternal || strings.Contains(e.Message, "secret") {
		t.Errorf("got %+v, %v", e, ok)
	}
	wrapped := fmt.Errorf("resolving: %w", &awstypes.Error{Code: awstypes.CodeNotFound, Message: "x"})
	e, ok = awstypes.AsError(wrapped)
	if !ok || e.Code != awstypes.CodeNotFound {
		t.Errorf("got %+v, %v", e, ok)
	}
	if !errors.Is(wrapped, &awstypes.Error{Code: awstypes.CodeNotFound}) || errors.Is(wrapped, &awstypes.Error{Code: awstypes.CodeDisabled}) {
		t.Error("errors.Is does not match on the code alone")
	}
}

// The client of a write must be told whether it may have taken effect.
func TestAsErrorTellsWhatWasDone(t *testing.T) {
	t.Parallel()
	for condition, want := range map[error]awstypes.Error{
		awstypes.ErrNotLeader:      {Code: "ServiceUnavailableException", Message: "The service cannot serve the request now. Nothing was done."},
		awstypes.ErrUnavailable:    {Code: "ServiceUnavailableException", Message: "The service cannot serve the request now. Nothing was done."},
		awstypes.ErrOutcomeUnknown: {Code: "KMSInternalException", Message: "The outcome of this request is unknown."},
	} {
		e, known := awstypes.AsError(fmt.Errorf("forwarding: %w", condition))
		if !known || *e != want {
			t.Errorf("%v: got %+v, %v", condition, e, known)
		}
	}
}
