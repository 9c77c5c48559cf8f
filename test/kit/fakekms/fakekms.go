// Package fakekms is a KMS in memory for fast tests of clients. It protects nothing, and is not part
// of the product.
package fakekms

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// The Region and account of the keys that ARN names.
const (
	Region  = "us-east-1"
	Account = "123456789012"
)

// ARN returns the ARN of the key behind "alias/" + name.
func ARN(name string) string { return "arn:aws:kms:" + Region + ":" + Account + ":key/" + name }

// The errors of calls. Their texts are AWS's error codes.
var (
	ErrDisabled          = errors.New("DisabledException")
	errInvalidCiphertext = errors.New("InvalidCiphertextException")
)

// KMS has every key that a call names. The zero value is ready, and is safe for concurrent use.
type KMS struct {
	mu          sync.Mutex
	ciphertexts map[string]record
	failures    map[string]error
	calls       []string
	secrets     [][]byte
}

type record struct {
	keyID     string // the same for all replicas of a key
	context   map[string]string
	plaintext []byte
}

// Fail makes calls with the key, given by ARN, return err.
func (k *KMS) Fail(key string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.failures == nil {
		k.failures = map[string]error{}
	}
	k.failures[key] = err
}

// Calls returns and forgets the calls so far, each as its operation and key ARN.
func (k *KMS) Calls() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	calls := k.calls
	k.calls = nil
	return calls
}

// Wiped reports whether the callers have erased every plaintext that passed through a call.
func (k *KMS) Wiped() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !slices.ContainsFunc(slices.Concat(k.secrets...), func(b byte) bool { return b != 0 })
}

// Region returns the constant Region.
func (*KMS) Region() string { return Region }

// GenerateDataKey is like that of kmsclient.Client.
func (k *KMS) GenerateDataKey(_ context.Context, key string, size int, encryptionContext map[string]string) (kmsclient.DataKey, error) {
	plaintext := make([]byte, size)
	rand.Read(plaintext)
	return k.wrap("GenerateDataKey", key, plaintext, encryptionContext)
}

// Encrypt is like that of kmsclient.Client.
func (k *KMS) Encrypt(_ context.Context, key string, plaintext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error) {
	return k.wrap("Encrypt", key, plaintext, encryptionContext)
}

func (k *KMS) wrap(operation, key string, plaintext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error) {
	if name, isAlias := strings.CutPrefix(key, "alias/"); isAlias {
		key = ARN(name)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls = append(k.calls, operation+" "+key)
	if err := k.failures[key]; err != nil {
		return kmsclient.DataKey{}, err
	}
	if k.ciphertexts == nil {
		k.ciphertexts = map[string]record{}
	}
	ciphertext := rand.Text()
	k.ciphertexts[ciphertext] = record{keyID(key), maps.Clone(encryptionContext), slices.Clone(plaintext)}
	k.secrets = append(k.secrets, plaintext)
	return kmsclient.DataKey{Plaintext: plaintext, Ciphertext: []byte(ciphertext), KeyARN: key}, nil
}

// Decrypt is like that of kmsclient.Client.
func (k *KMS) Decrypt(_ context.Context, key string, ciphertext []byte, encryptionContext map[string]string) (kmsclient.DataKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls = append(k.calls, "Decrypt "+key)
	if err := k.failures[key]; err != nil {
		return kmsclient.DataKey{}, err
	}
	r, found := k.ciphertexts[string(ciphertext)]
	if !found || r.keyID != keyID(key) || !maps.Equal(r.context, encryptionContext) {
		return kmsclient.DataKey{}, errInvalidCiphertext
	}
	plaintext := slices.Clone(r.plaintext)
	k.secrets = append(k.secrets, plaintext)
	return kmsclient.DataKey{Plaintext: plaintext, Ciphertext: ciphertext, KeyARN: key}, nil
}

func keyID(arn string) string {
	_, id, _ := strings.Cut(arn, ":key/")
	return id
}
