package usage

import (
	"encoding/json"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Class is a kind of request that has its own price. The stored totals use this order, so new
// classes must be added last.
type Class uint8

// These are the classes of AWS KMS's price list.
const (
	// Requests is the class of all requests that are in no other class.
	Requests Class = iota
	// RSA2048 are uses of a KMS key whose spec is RSA_2048.
	RSA2048
	// Asymmetric are uses of any other asymmetric KMS key.
	Asymmetric
	// DataKeyPairECC is the generation of data key pairs other than RSA.
	DataKeyPairECC
	// DataKeyPairRSA is the generation of RSA data key pairs.
	DataKeyPairRSA

	// secretCalls are the calls of Secrets Manager, and parameterCalls the charged interactions with
	// parameters.
	secretCalls
	parameterCalls
	// secretHours and parameterHours are not requests, but are added to the totals in the same way.
	secretHours
	parameterHours

	classes = int(parameterHours) + 1
)

// classOfKey is the class of requests that use a KMS key of the spec.
func classOfKey(spec awstypes.KeySpec) Class {
	switch {
	case spec == awstypes.RSA2048:
		return RSA2048
	case spec.Asymmetric():
		return Asymmetric
	}
	return Requests
}

// classOf returns the class of a request, given the class ofKey of its KMS key. Failed requests and
// key management requests are in the class Requests.
func classOf(e *search.Event, ofKey Class) Class {
	if e.ErrorCode != nil {
		return Requests
	}
	switch string(e.Name) {
	case "GenerateDataKeyPair", "GenerateDataKeyPairWithoutPlaintext":
		var in struct{ KeyPairSpec string }
		if json.Unmarshal(e.Parameters, &in) == nil && strings.HasPrefix(in.KeyPairSpec, "RSA_") {
			return DataKeyPairRSA
		}
		return DataKeyPairECC
	case "Encrypt", "Decrypt", "ReEncrypt", "Sign", "Verify", "DeriveSharedSecret", "Encapsulate", "Decapsulate", "GetPublicKey":
		return ofKey
	}
	return Requests
}
