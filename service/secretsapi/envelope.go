package secretsapi

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// defaultKey is the alias of the service's AWS managed key.
const defaultKey = "alias/aws/secretsmanager"

// validationVersion is the version ID in the KMS calls that only test access to a key.
const validationVersion = "RequestToValidateKeyAccess"

func isDefaultKey(keyID string) bool { return keyID == "" || keyID == defaultKey }

// keyContext returns the encryption context of a version's data key.
func keyContext(arn, versionID string) map[string]string {
	return map[string]string{"SecretARN": arn, "SecretVersionId": versionID}
}

// identity returns what a version's ciphertext is bound to. It has no Region, so that replicas need
// only their own copy of the data key.
func identity(s *fsm.Secret, v *fsm.SecretVersion) [5]string {
	kind := "string"
	if v.Binary {
		kind = "binary"
	}
	return [...]string{s.Account, s.Name, s.Suffix, v.ID, kind}
}

func wrapped(c service.Ciphertext) fsm.WrappedKey {
	return fsm.WrappedKey{KeyARN: c.KeyARN, Default: c.Managed, Blob: c.Blob}
}

// generateDataKey returns a new data key under the secret's KMS key. The caller must wipe it.
func generateDataKey(ctx context.Context, r *service.Request, s *fsm.Secret, versionID string) ([]byte, fsm.WrappedKey, error) {
	if isDefaultKey(s.KeyID) && s.Account != r.Principal.Account {
		return nil, fsm.WrappedKey{}, errDefaultKey
	}
	dataKey, encrypted, err := r.KMS(s.Account, s.Region).GenerateDataKey(ctx, s.KeyID, keyContext(s.ARN(), versionID))
	return dataKey, wrapped(encrypted), encryptionError(err)
}

// validateKey checks that the caller can write and read values under a customer managed key.
func validateKey(ctx context.Context, r *service.Request, s *fsm.Secret) error {
	if isDefaultKey(s.KeyID) && s.Account == r.Principal.Account {
		return nil
	}
	dataKey, key, err := generateDataKey(ctx, r, s, validationVersion)
	if refused := refusal(err); refused != nil && refused.Code == codeEncryptionFailure {
		return invalidParameter("The operation failed because of an invalid KMS key. " + refused.Message)
	}
	if err != nil {
		return err
	}
	crypto.Wipe(dataKey)
	dataKey, err = r.KMS(s.Account, s.Region).Decrypt(ctx, keyContext(s.ARN(), validationVersion), key.Blob)
	crypto.Wipe(dataKey)
	return decryptionError(err)
}

// checkDecrypt checks that the caller can decrypt with the secret's key, unless that is a default key
// which does not exist yet.
func checkDecrypt(ctx context.Context, r *service.Request, s *fsm.Secret) error {
	keys := r.KMS(s.Account, s.Region)
	switch {
	case isDefaultKey(s.KeyID) && s.Account != r.Principal.Account:
		return errDefaultKey
	case isDefaultKey(s.KeyID) && keys.KeyARN(s.KeyID) == "":
		return nil
	}
	return decryptionError(keys.CheckDecrypt(ctx, s.KeyID, keyContext(s.ARN(), validationVersion)))
}

// wrapDataKey encrypts a version's data key under the secret's KMS key.
func wrapDataKey(ctx context.Context, r *service.Request, s *fsm.Secret, versionID string, dataKey []byte) (fsm.WrappedKey, error) {
	encrypted, err := r.KMS(s.Account, s.Region).Encrypt(ctx, s.KeyID, keyContext(s.ARN(), versionID), dataKey)
	return wrapped(encrypted), encryptionError(err)
}

// unwrapDataKey decrypts a version's data key with the first of its KMS keys that the caller can
// use. If there is none, the error is that of the newest. The caller must wipe the data key.
func unwrapDataKey(ctx context.Context, r *service.Request, s *fsm.Secret, v *fsm.SecretVersion) ([]byte, error) {
	var first error
	for _, key := range v.Keys {
		if key.Default && s.Account != r.Principal.Account {
			first = cmp.Or(first, error(errDefaultKey))
			continue
		}
		dataKey, err := r.KMS(s.Account, s.Region).Decrypt(ctx, keyContext(arnOf(r, s), v.ID), key.Blob)
		if refusal(err) == nil {
			return dataKey, err
		}
		first = cmp.Or(first, decryptionError(err))
	}
	return nil, first
}

// arnOf is like s.ARN, but allocates nothing for the secret that the call names.
func arnOf(r *service.Request, s *fsm.Secret) string {
	if s == secretOf(r) {
		return r.Resource.ARN
	}
	return s.ARN()
}

var errCorrupt = errors.New("kmsd: the value of a secret does not match its data key")

// decrypt returns a version's value.
func decrypt(ctx context.Context, r *service.Request, s *fsm.Secret, v *fsm.SecretVersion) ([]byte, error) {
	dataKey, err := unwrapDataKey(ctx, r, s, v)
	if err != nil {
		return nil, err
	}
	defer crypto.Wipe(dataKey)
	id := identity(s, v)
	plaintext, err := crypto.OpenValue(dataKey, v.Ciphertext, id[:]...)
	if err != nil {
		return nil, errCorrupt
	}
	return plaintext, nil
}

// withKey returns a version's data keys with a new one first. It replaces one under the same KMS
// key, and drops the oldest if there are too many.
func withKey(keys []fsm.WrappedKey, key fsm.WrappedKey) []fsm.WrappedKey {
	others := slices.DeleteFunc(slices.Clone(keys), func(k fsm.WrappedKey) bool { return k.KeyARN == key.KeyARN })
	return slices.Insert(others[:min(len(others), fsm.MaxWrappedKeys-1)], 0, key)
}
