package envelope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/esdk"
)

// KMS wraps and unwraps data keys. *kmsclient.Client implements it.
type KMS interface {
	GenerateDataKey(ctx context.Context, key string, size int, encryptionContext map[string]string) (kmsclient.DataKey, error)
	Encrypt(ctx context.Context, key string, plaintext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error)
	Decrypt(ctx context.Context, key string, ciphertext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error)
	// Region returns the configured Region, or "".
	Region() string
}

// CheckKeys reports whether a message can be written for these keys.
func CheckKeys(keys []string) error {
	if len(keys) == 0 || len(keys) > MaxKeys {
		return fmt.Errorf("a file needs 1 to %d keys, not %d", MaxKeys, len(keys))
	}
	if slices.Contains(keys, "") {
		return errors.New("a key's name is empty")
	}
	for _, key := range keys {
		if strings.Contains(key, ",") {
			return fmt.Errorf("%s is a list: repeat --key for each key", quote(key))
		}
	}
	return nil
}

// CheckReturnedARN reports whether a key that the KMS has named in a response can be stored in a
// file and found again.
func CheckReturnedARN(key string) error {
	if !validKeyARN.MatchString(key) {
		return fmt.Errorf("the KMS returned %s instead of a key ARN, so the file could not be decrypted", quote(key))
	}
	return nil
}

// NewEncrypter prepares a message that any one of the KMS keys can decrypt. The first key
// generates the data key, and the others encrypt it.
func NewEncrypter(ctx context.Context, kms KMS, keys []string, encryptionContext map[string]string) (*Encrypter, error) {
	return NewEncrypterKeeping(ctx, KeptKeys{}, kms, keys, encryptionContext)
}

// KeptKeys are the keys in another service that a message keeps when it is encrypted again.
type KeptKeys struct {
	KMS  KMS
	ARNs []string
}

// NewEncrypterKeeping is like NewEncrypter, with more keys. They come first in the header, where their readers
// find them without a failed call.
func NewEncrypterKeeping(ctx context.Context, kept KeptKeys, kms KMS, keys []string, encryptionContext map[string]string) (*Encrypter, error) {
	keysErr := cmp.Or(CheckKeys(keys), CheckKeys(slices.Concat(kept.ARNs, keys)))
	if err := errors.Join(keysErr, CheckContext(encryptionContext)); err != nil {
		return nil, err
	}
	generated, err := kms.GenerateDataKey(ctx, keys[0], esdk.KeySize, encryptionContext)
	if err != nil {
		return nil, err
	}
	defer clear(generated.Plaintext)
	var wrapped []WrappedKey
	for _, key := range kept.ARNs {
		encrypted, err := kept.KMS.Encrypt(ctx, key, generated.Plaintext, encryptionContext)
		if err != nil {
			return nil, fmt.Errorf("keeping the key %s: %w", key, err)
		}
		wrapped = append(wrapped, asWrapped(encrypted))
	}
	wrapped = append(wrapped, asWrapped(generated))
	for _, key := range keys[1:] {
		encrypted, err := kms.Encrypt(ctx, key, generated.Plaintext, encryptionContext)
		if err != nil {
			return nil, err
		}
		wrapped = append(wrapped, asWrapped(encrypted))
	}
	for _, key := range wrapped {
		if err := CheckReturnedARN(key.Info); err != nil {
			return nil, err
		}
	}
	return esdk.NewEncrypter(esdk.NewHeader(encryptionContext, wrapped...), generated.Plaintext)
}

func asWrapped(key kmsclient.DataKey) WrappedKey {
	return WrappedKey{Provider: ProviderKMS, Info: key.KeyARN, Ciphertext: key.Ciphertext}
}

// Unlock unwraps the message's data key and authenticates the header.
func (m *Message) Unlock(ctx context.Context, kms KMS, policy Policy) error {
	if m.Suite.IsFormat1() && !policy.Format1 {
		return fmt.Errorf("%w: it has message format 1, without key commitment: kmsd decrypt and kmsd rewrap read it with --allow-format-1", ErrUnsupported)
	}
	dataKey, err := NewUnwrapper(kms, policy).Unwrap(ctx, m.Keys, m.Context)
	if err != nil {
		return err
	}
	defer clear(dataKey)
	return m.Authenticate(dataKey)
}

// An Unwrapper decrypts the wrapped keys of one file.
type Unwrapper struct {
	kms    KMS
	policy Policy
	// outages has the Regions that have failed as a whole, so that more keys do not add timeouts.
	outages map[string]error
}

// NewUnwrapper returns an Unwrapper that applies the policy before any call.
func NewUnwrapper(kms KMS, policy Policy) *Unwrapper {
	return &Unwrapper{kms: kms, policy: policy, outages: map[string]error{}}
}

// Unwrap returns the plaintext of the first key that the policy allows and the KMS decrypts. The
// caller wipes it.
func (u *Unwrapper) Unwrap(ctx context.Context, keys []WrappedKey, encryptionContext map[string]string) ([]byte, error) {
	if err := u.policy.checkContext(encryptionContext); err != nil {
		return nil, err
	}
	attempts, unreachable := u.policy.plan(keys, u.kms.Region())
	if len(attempts) == 0 && len(unreachable) == 0 {
		return nil, notAllowed(keys)
	}
	var failures []error
	for _, a := range attempts {
		plaintext, err := u.try(ctx, a, encryptionContext)
		if err == nil || ctx.Err() != nil {
			return plaintext, err
		}
		if !slices.Contains(failures, err) {
			failures = append(failures, err)
		}
	}
	return nil, &keyFailures{append(failures, unreachable...)}
}

func (u *Unwrapper) try(ctx context.Context, a attempt, encryptionContext map[string]string) ([]byte, error) {
	if err := u.outages[a.key.Region]; err != nil {
		return nil, err
	}
	decrypted, err := u.kms.Decrypt(ctx, cmp.Or(a.alias, a.key.String()), a.ciphertext, encryptionContext)
	if kmsclient.AffectsAllKeys(err) {
		u.outages[a.key.Region] = err
	}
	if kmsclient.CauseOf(err) == kmsclient.KeyNotFound && a.writtenIn != a.key.Region {
		return nil, fmt.Errorf("the multi-Region key has no replica %s: %s, where the file was encrypted", a.key, passRegion(a.writtenIn))
	}
	if err != nil {
		return nil, err
	}
	if decrypted.KeyARN != a.key.String() {
		clear(decrypted.Plaintext)
		return nil, fmt.Errorf("the KMS used the key %s instead of %s", quote(decrypted.KeyARN), a.key)
	}
	return decrypted.Plaintext, nil
}
