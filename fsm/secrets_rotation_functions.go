package fsm

import (
	"errors"
	"slices"
	"strings"
)

// RotationKeyPurpose is the purpose under which the signing keys of rotation functions are sealed.
// The function's ARN is used as the name.
const RotationKeyPurpose = "kmsd/rotation-function-key/v1"

// RotationFunctions map the ARNs of rotation functions to endpoints. They are immutable once
// published.
type RotationFunctions struct {
	List []RotationFunction `cbor:"1,keyasint,omitempty"` // sorted by ARN
}

// A RotationFunction is an HTTPS endpoint that rotates secrets.
type RotationFunction struct {
	ARN string `cbor:"1,keyasint"`
	URL string `cbor:"2,keyasint"`
	// Accounts may use the function.
	Accounts []string `cbor:"3,keyasint"`
	// Roots are the PEM certificates of the CAs that are trusted for the endpoint; empty for the
	// system roots.
	Roots string `cbor:"4,keyasint,omitempty"`
	// Key signs the events. It is sealed.
	Key []byte `cbor:"5,keyasint"`
}

// All returns the functions; none for nil.
func (f *RotationFunctions) All() []RotationFunction {
	if f == nil {
		return nil
	}
	return f.List
}

// For returns the function with an ARN, if the account may use it.
func (f *RotationFunctions) For(account, arn string) (*RotationFunction, bool) {
	i, ok := slices.BinarySearchFunc(f.All(), arn, func(has RotationFunction, arn string) int {
		return strings.Compare(has.ARN, arn)
	})
	if !ok || !slices.Contains(f.List[i].Accounts, account) {
		return nil, false
	}
	return &f.List[i], true
}

func (f *RotationFunctions) check() error {
	for i, function := range f.All() {
		if function.ARN == "" || function.URL == "" || len(function.Key) == 0 || i > 0 && f.List[i-1].ARN >= function.ARN {
			return errors.New("rotation functions without an ARN, a URL or a key, or that are not sorted")
		}
	}
	return nil
}
