package seed

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha3"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"sync"
	"uuid"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A stream is an endless sequence of bytes that depends only on its labels.
type stream struct{ shake *sha3.SHAKE }

func newStream(labels ...string) stream {
	shake := sha3.NewSHAKE256()
	for _, label := range append([]string{"kmsd/dev-seed/v1"}, labels...) {
		_, _ = shake.Write([]byte(label + "\x00")) // never fails
	}
	return stream{shake}
}

func (s stream) next(n int) []byte {
	b := make([]byte, n)
	_, _ = s.shake.Read(b) // never fails
	return b
}

// uuid returns an ID in the form of a random UUID (RFC 9562, version 4).
func (s stream) uuid() string {
	b := s.next(16)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return uuid.UUID(b[:16]).String()
}

// suffix returns the last characters of a secret's ARN.
func (s stream) suffix() string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	b := s.next(fsm.SecretSuffixSize)
	for i := range b {
		b[i] = letters[int(b[i])%len(letters)]
	}
	return string(b)
}

// derivations make key material in the form in which it is imported, or else the seed of a key pair.
var derivations = map[awstypes.KeySpec]func(stream) ([]byte, error){
	awstypes.SymmetricDefault:    raw(32),
	"HMAC_224":                   raw(28),
	"HMAC_256":                   raw(32),
	"HMAC_384":                   raw(48),
	"HMAC_512":                   raw(64),
	awstypes.RSA2048:             rsaKey(2048),
	awstypes.RSA3072:             rsaKey(3072),
	awstypes.RSA4096:             rsaKey(4096),
	awstypes.ECCNistP256:         nistKey(elliptic.P256()),
	awstypes.ECCNistP384:         nistKey(elliptic.P384()),
	awstypes.ECCNistP521:         nistKey(elliptic.P521()),
	awstypes.ECCSecgP256K1:       secp256k1Key,
	awstypes.ECCNistEdwards25519: ed25519Key,
	awstypes.MLDSA44:             raw(32),
	awstypes.MLDSA65:             raw(32),
	awstypes.MLDSA87:             raw(32),
	awstypes.MLKEM512:            raw(64),
	awstypes.MLKEM768:            raw(64),
	awstypes.MLKEM1024:           raw(64),
}

// derive returns the material of the key with an ID.
func derive(spec awstypes.KeySpec, id string) (secret, public []byte, err error) {
	material, err := derivations[spec](newStream("material", string(spec), id))
	if err != nil {
		return nil, nil, err
	}
	return openMaterial(spec, material)
}

// openMaterial checks key material and converts it to the form in which it is stored.
func openMaterial(spec awstypes.KeySpec, material []byte) (secret, public []byte, err error) {
	if spec.Imports() {
		return crypto.ImportKey(spec, material)
	}
	public, err = crypto.PublicKeyOf(spec, material)
	return material, public, err
}

func raw(size int) func(stream) ([]byte, error) {
	return func(s stream) ([]byte, error) { return s.next(size), nil }
}

func ed25519Key(s stream) ([]byte, error) {
	return x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(s.next(ed25519.SeedSize)))
}

// scalar returns a private key of a curve. Its first byte is 0, so it is below the curve's order.
func scalar(s stream, size int) []byte { return append([]byte{0}, s.next(size-1)...) }

func nistKey(curve elliptic.Curve) func(stream) ([]byte, error) {
	return func(s stream) ([]byte, error) {
		key, err := ecdsa.ParseRawPrivateKey(curve, scalar(s, (curve.Params().BitSize+7)/8))
		if err != nil {
			return nil, err
		}
		return x509.MarshalPKCS8PrivateKey(key)
	}
}

// secp256k1Key encodes PKCS #8 itself (RFC 5208, RFC 5915), because crypto/x509 lacks the curve.
func secp256k1Key(s stream) ([]byte, error) {
	curve, _ := asn1.Marshal(asn1.ObjectIdentifier{1, 3, 132, 0, 10}) // a valid identifier
	key, err := asn1.Marshal(struct {
		Version int
		Scalar  []byte
	}{1, scalar(s, 32)})
	if err != nil {
		return nil, err
	}
	ecPublicKey := asn1.ObjectIdentifier{1, 2, 840, 10045, 2, 1}
	return asn1.Marshal(struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
		Key       []byte
	}{0, pkix.AlgorithmIdentifier{Algorithm: ecPublicKey, Parameters: asn1.RawValue{FullBytes: curve}}, key})
}

const rsaExponent = 65537

// rsaKey searches for the primes itself, because rsa.GenerateKey is deliberately not reproducible.
func rsaKey(bits int) func(stream) ([]byte, error) {
	return func(s stream) ([]byte, error) {
		p, q, one := prime(s, bits/2), prime(s, bits/2), big.NewInt(1)
		p1, q1 := new(big.Int).Sub(p, one), new(big.Int).Sub(q, one)
		lcm := new(big.Int).Mul(p1, q1)
		lcm.Div(lcm, new(big.Int).GCD(nil, nil, p1, q1))
		key := &rsa.PrivateKey{
			N: new(big.Int).Mul(p, q), E: rsaExponent,
			D: new(big.Int).ModInverse(big.NewInt(rsaExponent), lcm), Primes: []*big.Int{p, q},
		}
		key.Precompute()
		return x509.MarshalPKCS8PrivateKey(key)
	}
}

// prime returns the stream's next prime that suits the exponent. Its top two bits are set, so that the
// product of two has the full size.
func prime(s stream, bits int) *big.Int {
	for {
		b := s.next(bits / 8)
		b[0] |= 0xc0
		b[len(b)-1] |= 1
		p := new(big.Int).SetBytes(b)
		if !hasSmallFactor(p) && new(big.Int).Mod(p, big.NewInt(rsaExponent)).Int64() != 1 && p.ProbablyPrime(0) {
			return p
		}
	}
}

// hasSmallFactor spares most composite numbers the primality test.
func hasSmallFactor(n *big.Int) bool {
	return new(big.Int).GCD(nil, nil, n, smallPrimes()).BitLen() > 1
}

// smallPrimes is the product of the odd primes below 8,192.
var smallPrimes = sync.OnceValue(func() *big.Int {
	product := big.NewInt(1)
	for n := int64(3); n < 8192; n += 2 {
		if candidate := big.NewInt(n); candidate.ProbablyPrime(0) {
			product.Mul(product, candidate)
		}
	}
	return product
})
