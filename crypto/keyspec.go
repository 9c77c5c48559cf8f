package crypto

import (
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Errors of asymmetric and HMAC keys. They deliberately carry no further detail.
var (
	// ErrKeySpec is returned for a key spec that the function does not support.
	ErrKeySpec = errors.New("kmsd: the key spec does not support this kind of key")
	// ErrPublicKey is returned for bytes that are not the canonical encoding of a public key of the
	// spec.
	ErrPublicKey = errors.New("kmsd: the public key is not valid")
	// ErrPrivateKey is returned for bytes that are not the canonical encoding of a private key of
	// the spec, or that do not match the public key.
	ErrPrivateKey = errors.New("kmsd: the private key is not valid")
	// ErrAlgorithm is returned for an algorithm that the key spec does not support.
	ErrAlgorithm = errors.New("kmsd: the algorithm is incompatible with the key spec")
	// ErrMessageType is returned for a message type that the algorithm does not take.
	ErrMessageType = errors.New("kmsd: the signing algorithm does not take this message type")
	// ErrMessageLength is returned for a DIGEST that is not as long as the algorithm's
	// hash, and an EXTERNAL_MU that is not 64 bytes long.
	ErrMessageLength = errors.New("kmsd: the length of the digest is wrong for the signing algorithm")
	// ErrSignature is the single error that Verify returns for every invalid signature.
	ErrSignature = errors.New("kmsd: the signature is not valid")
	// ErrMAC is the single error that VerifyMAC returns for every invalid MAC.
	ErrMAC = errors.New("kmsd: the message authentication code is not valid")
)

// scheme implements one asymmetric key spec. The secret is stored sealed in the key's record, and
// has one encoding per key:
//
//   - RSA, ECC: DER PKCS#8 as crypto/x509 writes it. AWS uses this format for the private keys of
//     data key pairs and for imported keys. The key's components must be consistent.
//   - ML-DSA, ML-KEM: the seed, 32 and 64 bytes (FIPS 204 ξ; FIPS 203 d ‖ z). It determines the
//     key, has no invalid values, and is stored without an expanded form that could contradict it.
//
// The public key is a DER SubjectPublicKeyInfo.
type scheme interface {
	// generate makes a new key.
	generate() (secret, public []byte, err error)
	// openPrivate parses a secret, which it does not keep, and precomputes all that
	// the key needs.
	openPrivate(secret []byte) (privateKey, error)
	openPublic(der []byte) (publicKey, error)
	// pkcs8 returns a copy of the secret in PKCS#8.
	pkcs8(secret []byte) ([]byte, error)
}

// privateKey is a scheme's parsed private key. It may also implement signer, decrypter, agreer or
// decapsulator.
type privateKey interface {
	public() publicKey
	// wipe overwrites the parts of the key that Go's types expose.
	wipe()
}

// publicKey is a scheme's parsed public key. It may also implement verifier, encrypter or
// encapsulator.
type publicKey interface {
	// spki returns the encoding that openPublic reads.
	spki() []byte
}

var schemes = map[awstypes.KeySpec]scheme{
	awstypes.RSA2048:             rsaScheme{2048},
	awstypes.RSA3072:             rsaScheme{3072},
	awstypes.RSA4096:             rsaScheme{4096},
	awstypes.ECCNistP256:         p256,
	awstypes.ECCNistP384:         p384,
	awstypes.ECCNistP521:         p521,
	awstypes.ECCSecgP256K1:       secp256k1Scheme{},
	awstypes.ECCNistEdwards25519: ed25519Scheme{},
	awstypes.MLDSA44:             mldsa44,
	awstypes.MLDSA65:             mldsa65,
	awstypes.MLDSA87:             mldsa87,
	awstypes.MLKEM512:            mlkem512Scheme,
	awstypes.MLKEM768:            mlkem768Scheme,
	awstypes.MLKEM1024:           mlkem1024Scheme,
}

// GenerateKey generates a key. It returns the secret, which the caller seals (Keyring.Seal) and
// wipes, and the public key as a DER SubjectPublicKeyInfo, which HMAC keys do not have. RSA keys
// take from a tenth of a second to several seconds of CPU time, and have the public exponent
// 65,537. It returns ErrKeySpec unless the spec is asymmetric or HMAC. For symmetric encryption
// keys, see NewMaterial.
func GenerateKey(spec awstypes.KeySpec) (secret, public []byte, err error) {
	if hash, ok := macs[spec]; ok {
		return Random(hash.Size()), nil, nil
	}
	s, ok := schemes[spec]
	if !ok {
		return nil, nil, ErrKeySpec
	}
	if secret, public, err = s.generate(); err != nil {
		return nil, nil, fmt.Errorf("generating a key of spec %s: %w", spec, err)
	}
	return secret, public, nil
}

// MarshalPKCS8 converts a secret from GenerateKey to the DER PKCS#8 that GenerateDataKeyPair
// returns. The caller wipes the result. For RSA and ECC keys it is a copy of the secret. ML-DSA and
// ML-KEM keys use the seed-only format (RFC 9881 §6, RFC 9935 §6). It returns ErrKeySpec for
// specs without a private key and ErrPrivateKey for a seed of the wrong length, and checks nothing
// else.
func MarshalPKCS8(spec awstypes.KeySpec, secret []byte) ([]byte, error) {
	s, ok := schemes[spec]
	if !ok {
		return nil, ErrKeySpec
	}
	return s.pkcs8(secret)
}

// PublicKeyOf returns the public key for a secret in the form that GenerateKey returns. It fails with
// ErrKeySpec for a spec without key pairs.
func PublicKeyOf(spec awstypes.KeySpec, secret []byte) ([]byte, error) {
	s, ok := schemes[spec]
	if !ok {
		return nil, ErrKeySpec
	}
	key, err := s.openPrivate(secret)
	if err != nil {
		return nil, ErrPrivateKey
	}
	defer key.wipe()
	return key.public().spki(), nil
}
