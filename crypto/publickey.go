package crypto

import (
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The operations that a public key may support.
type (
	verifier interface {
		verify(in signingInput, signature []byte) bool
	}
	encrypter interface {
		encrypt(alg awstypes.EncryptionAlgorithm, plaintext []byte) ([]byte, error)
		maxPlaintext(alg awstypes.EncryptionAlgorithm) int
	}
	encapsulator interface {
		encapsulate() (secret, ciphertext []byte, err error)
	}
)

// PublicKey is the public key of an asymmetric KMS key. It is safe for concurrent use. Encrypt and
// Encapsulate return ErrDamaged instead of a ciphertext that nobody can decrypt.
type PublicKey struct {
	spec       awstypes.KeySpec
	key        publicKey
	signing    []awstypes.SigningAlgorithm
	encryption []awstypes.EncryptionAlgorithm
	damage
}

func newPublicKey(spec awstypes.KeySpec, key publicKey) *PublicKey {
	return &PublicKey{spec: spec, key: key, signing: spec.SigningAlgorithms(), encryption: spec.EncryptionAlgorithms()}
}

// ParsePublicKey parses a DER SubjectPublicKeyInfo. It returns ErrKeySpec unless the spec is
// asymmetric, and ErrPublicKey unless der is the canonical encoding of a key of that spec, with no
// trailing data. An RSA key needs a modulus of the spec's length and an odd exponent of at least
// 65,537 (FIPS 186-5 §5.1). A point must be uncompressed and on the spec's named curve. ML-KEM
// coefficients must be reduced.
func ParsePublicKey(spec awstypes.KeySpec, der []byte) (*PublicKey, error) {
	s, ok := schemes[spec]
	if !ok {
		return nil, ErrKeySpec
	}
	key, err := s.openPublic(der)
	if err != nil {
		return nil, err
	}
	return newPublicKey(spec, key), nil
}

// Spec returns the key's spec.
func (k *PublicKey) Spec() awstypes.KeySpec { return k.spec }

// DER returns a copy of the key's DER SubjectPublicKeyInfo, as GetPublicKey returns it.
func (k *PublicKey) DER() []byte { return slices.Clone(k.key.spki()) }

// Verify returns nil if the signature is valid for message, and ErrSignature if it is not. Invalid
// arguments cause the same errors as in PrivateKey.Sign. The message type may differ from the one
// used to sign, because a message and its digest have the same signature. Verify handles only
// public values, and is not constant-time.
func (k *PublicKey) Verify(alg awstypes.SigningAlgorithm, messageType awstypes.MessageType, message, signature []byte) error {
	if !slices.Contains(k.signing, alg) {
		return ErrAlgorithm
	}
	in, err := prepareSigning(alg, messageType, message)
	if err != nil {
		return err
	}
	if !k.key.(verifier).verify(in, signature) {
		return ErrSignature
	}
	return nil
}

// Encrypt encrypts plaintext with RSAES-OAEP (RFC 8017 §7.1): MGF1 with the same hash, and
// an empty label. The ciphertext is as long as the modulus. It returns ErrAlgorithm, or
// ErrPlaintextTooLarge above MaxPlaintext.
func (k *PublicKey) Encrypt(alg awstypes.EncryptionAlgorithm, plaintext []byte) ([]byte, error) {
	if !slices.Contains(k.encryption, alg) {
		return nil, ErrAlgorithm
	}
	return k.noteDamage(k.key.(encrypter).encrypt(alg, plaintext))
}

// MaxPlaintext returns the most bytes that Encrypt accepts: the size of the modulus, minus twice
// the size of the hash, minus 2. It returns 0 for an algorithm that the key does not support.
func (k *PublicKey) MaxPlaintext(alg awstypes.EncryptionAlgorithm) int {
	if !slices.Contains(k.encryption, alg) {
		return 0
	}
	return k.key.(encrypter).maxPlaintext(alg)
}

// Encapsulate makes 32 random bytes and the ML-KEM ciphertext from which the private key
// recovers them. It returns ErrAlgorithm for other keys.
func (k *PublicKey) Encapsulate() (secret, ciphertext []byte, err error) {
	key, ok := k.key.(encapsulator)
	if !ok {
		return nil, nil, ErrAlgorithm
	}
	secret, ciphertext, err = key.encapsulate()
	if err != nil {
		return nil, nil, k.markDamaged()
	}
	return secret, ciphertext, nil
}
