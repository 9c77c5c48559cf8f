package crypto

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"hash"
	"math/big"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// minRSAExponent is the smallest public exponent that FIPS 186-5 §5.1 allows, and the
// one of generated keys.
const minRSAExponent = 65537

// rsaScheme is RSA with a modulus of the given size. It uses crypto/rsa, inside the FIPS module
// except for OAEP with SHA-1. The timing of private key operations does not depend on the key, the
// plaintext, or whether and where the OAEP padding is wrong. crypto/rsa verifies signatures before
// returning them, as a defense against fault attacks. Key generation is not constant-time.
type rsaScheme struct{ bits int }

type rsaPublic struct {
	key *rsa.PublicKey
	der []byte
	sum uint64 // of key
}

type rsaPrivate struct {
	key *rsa.PrivateKey
	pub rsaPublic
}

func (s rsaScheme) generate() (secret, public []byte, err error) {
	key, err := rsa.GenerateKey(rand.Reader, s.bits)
	if err != nil {
		return nil, nil, err
	}
	defer wipeRSA(key)
	if secret, err = x509.MarshalPKCS8PrivateKey(key); err != nil {
		return nil, nil, err
	}
	public, err = x509.MarshalPKIXPublicKey(&key.PublicKey)
	return secret, public, err
}

func (s rsaScheme) openPrivate(secret []byte) (privateKey, error) {
	key, err := parsePKCS8[*rsa.PrivateKey](secret)
	if err != nil {
		return nil, err
	}
	// A copy: a pointer into the private key would keep that in memory.
	pub, err := s.checked(&rsa.PublicKey{N: key.N, E: key.E})
	if err != nil || len(key.Primes) != 2 {
		wipeRSA(key)
		return nil, ErrPrivateKey
	}
	return rsaPrivate{key, pub}, nil
}

func (s rsaScheme) openPublic(der []byte) (publicKey, error) {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, ErrPublicKey
	}
	rsaKey, ok := key.(*rsa.PublicKey)
	if !ok {
		return nil, ErrPublicKey
	}
	pub, err := s.checked(rsaKey)
	if err != nil || !bytes.Equal(pub.der, der) {
		return nil, ErrPublicKey
	}
	return pub, nil
}

func (rsaScheme) pkcs8(secret []byte) ([]byte, error) { return bytes.Clone(secret), nil }

func (s rsaScheme) checked(key *rsa.PublicKey) (rsaPublic, error) {
	if key.N.BitLen() != s.bits || key.N.Bit(0) == 0 || key.E < minRSAExponent || key.E&1 == 0 {
		return rsaPublic{}, ErrPublicKey
	}
	der, err := x509.MarshalPKIXPublicKey(key)
	return rsaPublic{key, der, checksumRSA(key)}, err
}

func checksumRSA(key *rsa.PublicKey) uint64 { return checksumInt(key.N) + uint64(key.E) }

// parsePKCS8 parses a key of type K. It rejects any encoding that differs from what crypto/x509
// would write, including trailing bytes.
func parsePKCS8[K any](der []byte) (K, error) {
	var none K
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return none, ErrPrivateKey
	}
	typed, ok := key.(K)
	if !ok {
		return none, ErrPrivateKey
	}
	again, err := x509.MarshalPKCS8PrivateKey(key)
	defer Wipe(again)
	if err != nil || subtle.ConstantTimeCompare(again, der) != 1 {
		return none, ErrPrivateKey
	}
	return typed, nil
}

func (p rsaPublic) spki() []byte { return p.der }

func (k rsaPrivate) public() publicKey { return k.pub }

func (k rsaPrivate) wipe() { wipeRSA(k.key) }

// wipeRSA overwrites the key's exported values. It cannot reach crypto/rsa's unexported precomputed
// values.
func wipeRSA(key *rsa.PrivateKey) {
	pre := &key.Precomputed
	for _, n := range append([]*big.Int{key.D, pre.Dp, pre.Dq, pre.Qinv}, key.Primes...) {
		if n != nil {
			clear(n.Bits())
		}
	}
}

var pssOptions = &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash}

func (k rsaPrivate) sign(in signingInput) ([]byte, error) {
	if in.pss {
		return rsa.SignPSS(rand.Reader, k.key, in.hash, in.bytes, pssOptions)
	}
	return rsa.SignPKCS1v15(nil, k.key, in.hash, in.bytes)
}

func (p rsaPublic) verify(in signingInput, signature []byte) bool {
	if in.pss {
		return rsa.VerifyPSS(p.key, in.hash, in.bytes, signature, pssOptions) == nil
	}
	return rsa.VerifyPKCS1v15(p.key, in.hash, in.bytes, signature) == nil
}

// oaepHash returns the hash of an OAEP algorithm. SHA-1 is supported because AWS supports it. Its
// collisions do not affect OAEP, but FIPS 140-3 does not approve it.
func oaepHash(alg awstypes.EncryptionAlgorithm) hash.Hash {
	if alg == awstypes.RSAESOAEPSHA1 {
		return sha1.New()
	}
	return sha256.New()
}

func (p rsaPublic) maxPlaintext(alg awstypes.EncryptionAlgorithm) int {
	return p.key.Size() - 2*oaepHash(alg).Size() - 2
}

func (p rsaPublic) encrypt(alg awstypes.EncryptionAlgorithm, plaintext []byte) ([]byte, error) {
	if len(plaintext) > p.maxPlaintext(alg) {
		return nil, ErrPlaintextTooLarge
	}
	ciphertext, err := rsa.EncryptOAEP(oaepHash(alg), rand.Reader, p.key, plaintext, nil)
	if checksumRSA(p.key) != p.sum {
		return nil, ErrDamaged
	}
	return ciphertext, err
}

func (k rsaPrivate) decrypt(alg awstypes.EncryptionAlgorithm, ciphertext []byte) ([]byte, error) {
	if len(ciphertext) != k.key.Size() {
		return nil, ErrCiphertext // crypto/rsa would accept shorter ones
	}
	plaintext, err := rsa.DecryptOAEP(oaepHash(alg), nil, k.key, ciphertext, nil)
	if err != nil {
		return nil, ErrCiphertext
	}
	return plaintext, nil
}
