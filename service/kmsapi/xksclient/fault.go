package xksclient

import "encoding/json"

// A Fault is the reason that a call failed. Every error from a call is or wraps a Fault. Its text
// is the outcome label in metrics.
type Fault string

func (f Fault) Error() string { return string(f) }

// The faults that the client detects.
const (
	Unreachable Fault = "unreachable"
	BadTLS      Fault = "tls"
	TimedOut    Fault = "timeout"
	Malformed   Fault = "malformed"
	// Unhealthy means that none of the proxy's key managers is available.
	Unhealthy Fault = "unhealthy"
	// Overloaded means that the concurrency limit was reached. Nothing was sent.
	Overloaded Fault = "crowded"
)

// The faults that proxies return ("Error codes").
const (
	InvalidState      Fault = "InvalidStateException"
	InvalidCiphertext Fault = "InvalidCiphertextException"
	InvalidKeyUsage   Fault = "InvalidKeyUsageException"
	Unauthenticated   Fault = "AuthenticationFailedException"
	AccessDenied      Fault = "AccessDeniedException"
	KeyNotFound       Fault = "KeyNotFoundException"
	InvalidPath       Fault = "InvalidUriPathException"
	Throttled         Fault = "ThrottlingException"
	Unsupported       Fault = "UnsupportedOperationException"
	DependencyTimeout Fault = "DependencyTimeoutException"
	Internal          Fault = "InternalException"
)

// parseFault parses an error response. Like AWS KMS, it treats a ValidationException as a malformed
// response.
func parseFault(body []byte) Fault {
	var e struct {
		Name Fault `json:"errorName"`
	}
	if json.Unmarshal(body, &e) != nil {
		return Malformed
	}
	switch e.Name {
	case InvalidState, InvalidCiphertext, InvalidKeyUsage, Unauthenticated, AccessDenied, KeyNotFound,
		InvalidPath, Throttled, Unsupported, DependencyTimeout, Internal:
		return e.Name
	}
	return Malformed
}
