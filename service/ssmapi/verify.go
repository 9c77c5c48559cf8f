package ssmapi

import (
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/esdk"
)

// CheckVersion verifies that a stored version can be read. decrypt stands in for KMS, and its error is
// returned unchanged.
func CheckVersion(v *fsm.ParameterVersion,
	decrypt func(keyARN string, context map[string]string, blob []byte) ([]byte, error),
) (err error) {
	var plaintext []byte
	switch bound := encryptionContext(v.ARN()); {
	case v.Type != typeSecure:
	case v.Advanced:
		plaintext, err = esdk.OpenShort(v.Value, func(h *esdk.Header) ([]byte, error) {
			return decrypt(v.KeyARN, bound, h.Keys[0].Ciphertext)
		})
	default:
		plaintext, err = decrypt(v.KeyARN, bound, v.Value)
	}
	crypto.Wipe(plaintext)
	return err
}
