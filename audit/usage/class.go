package usage

import (
	"encoding/json"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A requestClass is a kind of request that has its own price. The stored totals use this order, so new
// classes must be added last.
type requestClass uint8

// These are the classes of AWS KMS's price list.
const (
	// requests is the class of all requests that are in no other class.
	requests requestClass = iota
	// rsa2048 are uses of a KMS key whose spec is RSA_2048.
	rsa2048
	// asymmetric are uses of any other asymmetric KMS key.
	asymmetric
	// dataKeyPairECC is the generation of data key pairs other than RSA.
	dataKeyPairECC
	// dataKeyPairRSA is the generation of RSA data key pairs.
	dataKeyPairRSA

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
func classOfKey(spec awstypes.KeySpec) requestClass {
	switch {
	case spec == awstypes.RSA2048:
		return rsa2048
	case spec.Asymmetric():
		return asymmetric
	}
	return requests
}

// classOf returns the class of a request, given the class ofKey of its KMS key. Failed requests and
// key management requests are in the class requests.
func classOf(e *search.Event, ofKey requestClass) requestClass {
	if e.ErrorCode != nil {
		return requests
	}
	switch string(e.Name) {
	case "GenerateDataKeyPair", "GenerateDataKeyPairWithoutPlaintext":
		var in struct{ KeyPairSpec string }
		if json.Unmarshal(e.Parameters, &in) == nil && strings.HasPrefix(in.KeyPairSpec, "RSA_") {
			return dataKeyPairRSA
		}
		return dataKeyPairECC
	case "Encrypt", "Decrypt", "ReEncrypt", "Sign", "Verify", "DeriveSharedSecret", "Encapsulate", "Decapsulate", "GetPublicKey":
		return ofKey
	}
	return requests
}
