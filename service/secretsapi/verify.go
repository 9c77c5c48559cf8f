package secretsapi

import (
	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
)

// CheckVersion verifies that a stored version can be decrypted with one of its data keys. decrypt
// stands in for KMS, and its error is returned unchanged.
func CheckVersion(s *fsm.Secret, v *fsm.SecretVersion, key fsm.WrappedKey,
	decrypt func(keyARN string, context map[string]string, blob []byte) ([]byte, error),
) error {
	dataKey, err := decrypt(key.KeyARN, keyContext(s.ARN(), v.ID), key.Blob)
	if err != nil {
		return err
	}
	defer crypto.Wipe(dataKey)
	id := identity(s, v)
	plaintext, err := crypto.OpenValue(dataKey, v.Ciphertext, id[:]...)
	crypto.Wipe(plaintext)
	return err
}
