package luks

import (
	"context"
	"encoding/hex"
	"errors"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// contextKey is the key of the encryption context. Its value is a volume's UUID, or the name of a
// key file.
const contextKey = "kmsd:volume"

const (
	dataKeySize = 32
	// maxCiphertext is the limit of the KMS API.
	maxCiphertext = 6144
)

// KMS is the part of *kmsclient.Client that this package uses.
type KMS interface {
	GenerateDataKey(ctx context.Context, key string, size int, encryptionContext map[string]string) (kmsclient.DataKey, error)
	Decrypt(ctx context.Context, key string, ciphertext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error)
}

// A wrappedKey is an encrypted data key, as tokens and key files store it.
type wrappedKey struct {
	Type       string `json:"type"`
	KeyARN     string `json:"key_arn"`
	Ciphertext []byte `json:"ciphertext"`
}

var keyARNPattern = lazyre.New(`^arn:[a-z0-9-]{1,32}:kms:[a-z0-9-]{1,63}:[0-9]{12}:key/[\w-]{1,128}$`)

func (w wrappedKey) validate() error {
	switch {
	case w.Type != tokenType:
		return errors.New("it is not in kmsd's format")
	case !keyARNPattern.MatchString(w.KeyARN):
		return errors.New("it has no valid key ARN")
	case len(w.Ciphertext) == 0 || len(w.Ciphertext) > maxCiphertext:
		return errors.New("its ciphertext is empty or too long")
	}
	return nil
}

// newWrappedKey generates a data key for a volume. It gets the plaintext by decrypting, so that it
// fails before anything is stored if the caller could not use the key.
func newWrappedKey(ctx context.Context, kms KMS, key, volume string) (wrappedKey, []byte, error) {
	generated, err := kms.GenerateDataKey(ctx, key, dataKeySize, map[string]string{contextKey: volume})
	if err != nil {
		return wrappedKey{}, nil, err
	}
	clear(generated.Plaintext)
	w := wrappedKey{tokenType, generated.KeyARN, generated.Ciphertext}
	if w.validate() != nil {
		return wrappedKey{}, nil, errors.New("KMS returned a malformed key ARN or ciphertext")
	}
	passphrase, err := w.unwrap(ctx, kms, volume)
	return w, passphrase, err
}

// unwrap returns the data key in hexadecimal.
func (w wrappedKey) unwrap(ctx context.Context, kms KMS, volume string) ([]byte, error) {
	key, err := kms.Decrypt(ctx, w.KeyARN, w.Ciphertext, map[string]string{contextKey: volume})
	if err != nil {
		return nil, err
	}
	defer clear(key.Plaintext)
	if len(key.Plaintext) != dataKeySize {
		return nil, errors.New("the ciphertext is not a volume's key")
	}
	return hex.AppendEncode(nil, key.Plaintext), nil
}
