package crypto

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The operations that a private key may support.
type (
	signer interface {
		sign(in signingInput) ([]byte, error)
	}
	decrypter interface {
		decrypt(alg awstypes.EncryptionAlgorithm, ciphertext []byte) ([]byte, error)
	}
	agreer interface {
		agree(peer []byte) ([]byte, error)
	}
	decapsulator interface {
		decapsulate(ciphertext []byte) ([]byte, error)
	}
)

// PrivateKey is the unsealed private key of an asymmetric KMS key. All precomputation happens when
// it is opened, which makes it worth caching. It is safe for concurrent use. Only its owner may
// call Wipe, once it is no longer in use. Sign, DeriveSharedSecret and Decapsulate return ErrDamaged
// instead of a wrong result.
type PrivateKey struct {
	redacted
	public *PublicKey
	// key is nil after Wipe. The atomic pointer also hides the key from code that walks a struct by
	// reflection.
	key atomic.Pointer[privateKey]
	damage
}

// OpenPrivateKey takes ownership of secret, as GenerateKey made it and Keyring.Open
// returned it, and wipes it. public is the key's SubjectPublicKeyInfo. It returns
// ErrKeySpec unless the spec is an asymmetric one, and ErrPrivateKey unless the secret is
// the strict encoding of a key of that spec to which exactly that public key belongs.
func OpenPrivateKey(spec awstypes.KeySpec, secret, public []byte) (*PrivateKey, error) {
	defer Wipe(secret)
	s, ok := schemes[spec]
	if !ok {
		return nil, ErrKeySpec
	}
	key, err := s.openPrivate(secret)
	if err != nil {
		return nil, fmt.Errorf("opening a key of spec %s: %w", spec, err)
	}
	own := key.public()
	if !bytes.Equal(own.spki(), public) {
		key.wipe()
		return nil, fmt.Errorf("opening a key of spec %s: %w", spec, ErrPrivateKey)
	}
	k := &PrivateKey{public: newPublicKey(spec, own)}
	k.key.Store(&key)
	return k, nil
}

// Spec returns the key's spec.
func (k *PrivateKey) Spec() awstypes.KeySpec { return k.public.spec }

// Public returns the key's public half, which stays valid after Wipe.
func (k *PrivateKey) Public() *PublicKey { return k.public }

// Wipe overwrites the key as far as Go's types allow: the integers of RSA and elliptic curve keys,
// and the Ed25519 seed. Copies inside the standard library, and ML-DSA and ML-KEM keys, are only
// released to the garbage collector. Using the key afterward panics.
func (k *PrivateKey) Wipe() {
	if key := k.key.Swap(nil); key != nil {
		(*key).wipe()
	}
}

func (k *PrivateKey) opened() privateKey {
	key := k.key.Load()
	if key == nil {
		panic("kmsd: a private key is used after it was wiped")
	}
	return *key
}

// Sign signs message with one of the spec's signing algorithms. It returns ErrAlgorithm,
// ErrMessageType or ErrMessageLength for invalid arguments. A RAW message may have any length,
// including zero. AWS's limit of 4,096 bytes is checked with the other constraints of the API
// model.
//
// Signatures are randomized, except for PKCS #1 v1.5 and Ed25519, which are deterministic by
// definition. ECDSA signatures are in DER, with either of the two values of s. Timing does not
// depend on the private key. Each algorithm's source file documents the guarantees of its
// implementation.
func (k *PrivateKey) Sign(alg awstypes.SigningAlgorithm, messageType awstypes.MessageType, message []byte) ([]byte, error) {
	if !slices.Contains(k.public.signing, alg) {
		return nil, ErrAlgorithm
	}
	in, err := prepareSigning(alg, messageType, message)
	if err != nil {
		return nil, err
	}
	signature, err := k.opened().(signer).sign(in)
	if err != nil {
		k.found.Store(true) // crypto/rsa has no distinct error for a signature that it cannot verify
		return nil, fmt.Errorf("signing with %s: %w", alg, err)
	}
	return signature, nil
}

// Decrypt reverses PublicKey.Encrypt. It returns ErrAlgorithm, or ErrCiphertext for any invalid
// ciphertext. Timing does not reveal the cause, except that a ciphertext is rejected immediately if
// public values show it to be invalid: its length differs from that of the modulus, or it is not
// less than the modulus.
func (k *PrivateKey) Decrypt(alg awstypes.EncryptionAlgorithm, ciphertext []byte) ([]byte, error) {
	if !slices.Contains(k.public.encryption, alg) {
		return nil, ErrAlgorithm
	}
	return k.opened().(decrypter).decrypt(alg, ciphertext)
}

// DeriveSharedSecret returns the ECDH secret shared with a peer: the x-coordinate, big
// endian, as long as the curve's field elements (32, 48 or 66 bytes; SP 800-56A
// §5.7.1.2, cofactor 1). It returns ErrAlgorithm for keys that are not on a NIST curve,
// and ErrPublicKey unless peer is the strict SubjectPublicKeyInfo of a point on the same
// curve, uncompressed and not at infinity.
func (k *PrivateKey) DeriveSharedSecret(peer []byte) ([]byte, error) {
	key, ok := k.opened().(agreer)
	if !ok {
		return nil, ErrAlgorithm
	}
	return k.noteDamage(key.agree(peer))
}

// Decapsulate returns the 32-byte shared secret of an ML-KEM ciphertext. It returns ErrAlgorithm
// for other keys, and ErrCiphertext if the length is wrong for the spec (768, 1,088 or 1,568
// bytes). All other input succeeds: a ciphertext that was altered, or made for another key, yields
// different bytes in the same time (FIPS 203 §6.3, implicit rejection).
func (k *PrivateKey) Decapsulate(ciphertext []byte) ([]byte, error) {
	key, ok := k.opened().(decapsulator)
	if !ok {
		return nil, ErrAlgorithm
	}
	return k.noteDamage(key.decapsulate(ciphertext))
}
