package crypto

import (
	stdcrypto "crypto"
	"crypto/mlkem"
	"crypto/subtle"
	"crypto/x509/pkix"
	"encoding/asn1"

	"github.com/cloudflare/circl/kem/mlkem/mlkem512"
)

// mlkemScheme is ML-KEM (FIPS 203). ML-KEM-768 and 1024 use crypto/mlkem, inside the FIPS module.
// That package lacks ML-KEM-512, which uses circl, outside the module. In both, decapsulation is
// constant-time, whether or not the ciphertext is authentic. The time to expand a key depends on
// its public part, from which the matrix is sampled.
type mlkemScheme struct {
	spki       fixedDER
	seedPKCS8  fixedDER
	ciphertext int // bytes
	// generateSeed returns d ‖ z.
	generateSeed func() ([]byte, error)
	newPrivate   func(seed []byte) (stdcrypto.Decapsulator, error)
	newPublic    func(raw []byte) (stdcrypto.Encapsulator, error)
}

func newMLKEMScheme(oid asn1.ObjectIdentifier, publicKey, ciphertext int) mlkemScheme {
	algorithm := pkix.AlgorithmIdentifier{Algorithm: oid}
	return mlkemScheme{
		spki:       spkiOf(algorithm, publicKey),
		seedPKCS8:  seedPKCS8Of(algorithm, mlkem.SeedSize),
		ciphertext: ciphertext,
	}
}

var mlkem512Scheme = func() mlkemScheme {
	s := newMLKEMScheme(oidMLKEM512, mlkem512.PublicKeySize, mlkem512.CiphertextSize)
	s.generateSeed = func() ([]byte, error) { return Random(mlkem512.KeySeedSize), nil }
	s.newPrivate = newDecapsulationKey512
	s.newPublic = newEncapsulationKey512
	return s
}()

var mlkem768Scheme = func() mlkemScheme {
	s := newMLKEMScheme(oidMLKEM768, mlkem.EncapsulationKeySize768, mlkem.CiphertextSize768)
	s.generateSeed = func() ([]byte, error) { return seedOf(mlkem.GenerateKey768()) }
	s.newPrivate = func(seed []byte) (stdcrypto.Decapsulator, error) { return mlkem.NewDecapsulationKey768(seed) }
	s.newPublic = func(raw []byte) (stdcrypto.Encapsulator, error) { return mlkem.NewEncapsulationKey768(raw) }
	return s
}()

var mlkem1024Scheme = func() mlkemScheme {
	s := newMLKEMScheme(oidMLKEM1024, mlkem.EncapsulationKeySize1024, mlkem.CiphertextSize1024)
	s.generateSeed = func() ([]byte, error) { return seedOf(mlkem.GenerateKey1024()) }
	s.newPrivate = func(seed []byte) (stdcrypto.Decapsulator, error) { return mlkem.NewDecapsulationKey1024(seed) }
	s.newPublic = func(raw []byte) (stdcrypto.Encapsulator, error) { return mlkem.NewEncapsulationKey1024(raw) }
	return s
}()

func seedOf(key interface{ Bytes() []byte }, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return key.Bytes(), nil
}

// The libraries do not expose the memory of expanded keys for a checksum. A public key is therefore
// expanded for each use, and a private key must decapsulate a known ciphertext after each use.
type mlkemPublic struct {
	scheme mlkemScheme
	der    []byte
	sum    uint64 // of der
}

type mlkemPrivate struct {
	key         stdcrypto.Decapsulator
	pub         mlkemPublic
	probe       []byte // a ciphertext
	probeSecret []byte
}

func (s mlkemScheme) publicOf(raw []byte) mlkemPublic {
	der := s.spki.join(raw)
	return mlkemPublic{s, der, checksum(der)}
}

func (s mlkemScheme) generate() (secret, public []byte, err error) {
	seed, err := s.generateSeed()
	if err != nil {
		return nil, nil, err
	}
	key, err := s.newPrivate(seed)
	if err != nil {
		Wipe(seed)
		return nil, nil, err
	}
	return seed, s.spki.join(key.Encapsulator().Bytes()), nil
}

func (s mlkemScheme) openPrivate(secret []byte) (privateKey, error) {
	key, err := s.newPrivate(secret)
	if err != nil {
		return nil, ErrPrivateKey
	}
	pub := key.Encapsulator()
	probeSecret, probe := pub.Encapsulate()
	return mlkemPrivate{key, s.publicOf(pub.Bytes()), probe, probeSecret}, nil
}

func (s mlkemScheme) openPublic(der []byte) (publicKey, error) {
	raw, ok := s.spki.cut(der)
	if !ok {
		return nil, ErrPublicKey
	}
	if _, err := s.newPublic(raw); err != nil {
		return nil, ErrPublicKey
	}
	return s.publicOf(raw), nil
}

func (s mlkemScheme) pkcs8(secret []byte) ([]byte, error) { return s.seedPKCS8.wrap(secret) }

func (p mlkemPublic) spki() []byte { return p.der }

func (p mlkemPublic) expand() (stdcrypto.Encapsulator, error) {
	raw, _ := p.scheme.spki.cut(p.der)
	key, err := p.scheme.newPublic(raw)
	if err != nil || checksum(p.der) != p.sum {
		return nil, ErrDamaged
	}
	return key, nil
}

func (p mlkemPublic) encapsulate() (secret, ciphertext []byte, err error) {
	key, err := p.expand()
	if err != nil {
		return nil, nil, err
	}
	secret, ciphertext = key.Encapsulate()
	return secret, ciphertext, nil
}

func (k mlkemPrivate) public() publicKey { return k.pub }

// wipe does nothing, because the libraries do not expose the key's memory.
func (mlkemPrivate) wipe() {}

func (k mlkemPrivate) decapsulate(ciphertext []byte) ([]byte, error) {
	if len(ciphertext) != k.pub.scheme.ciphertext {
		return nil, ErrCiphertext
	}
	secret, err := k.key.Decapsulate(ciphertext)
	if err != nil {
		return nil, ErrCiphertext
	}
	known, err := k.key.Decapsulate(k.probe)
	if err != nil || subtle.ConstantTimeCompare(known, k.probeSecret) != 1 {
		return nil, ErrDamaged
	}
	return secret, nil
}

// encapsulationKey512 and decapsulationKey512 give circl's keys crypto/mlkem's methods.
type encapsulationKey512 struct{ key *mlkem512.PublicKey }

type decapsulationKey512 struct {
	key *mlkem512.PrivateKey
	pub encapsulationKey512
}

func newEncapsulationKey512(raw []byte) (stdcrypto.Encapsulator, error) {
	key := new(mlkem512.PublicKey)
	if err := key.Unpack(raw); err != nil { // refuses coefficients that are not reduced
		return nil, err
	}
	return encapsulationKey512{key}, nil
}

func newDecapsulationKey512(seed []byte) (stdcrypto.Decapsulator, error) {
	if len(seed) != mlkem512.KeySeedSize {
		return nil, ErrPrivateKey
	}
	pub, key := mlkem512.NewKeyFromSeed(seed)
	return decapsulationKey512{key, encapsulationKey512{pub}}, nil
}

func (k encapsulationKey512) Bytes() []byte {
	raw := make([]byte, mlkem512.PublicKeySize)
	k.key.Pack(raw)
	return raw
}

func (k encapsulationKey512) Encapsulate() (secret, ciphertext []byte) {
	seed := Random(mlkem512.EncapsulationSeedSize)
	defer Wipe(seed)
	return k.encapsulate(seed)
}

// encapsulate is ML-KEM.Encaps_internal (FIPS 203, algorithm 17): the seed is m.
func (k encapsulationKey512) encapsulate(seed []byte) (secret, ciphertext []byte) {
	secret, ciphertext = make([]byte, mlkem512.SharedKeySize), make([]byte, mlkem512.CiphertextSize)
	k.key.EncapsulateTo(ciphertext, secret, seed)
	return secret, ciphertext
}

func (k decapsulationKey512) Encapsulator() stdcrypto.Encapsulator { return k.pub }

func (k decapsulationKey512) Decapsulate(ciphertext []byte) ([]byte, error) {
	secret := make([]byte, mlkem512.SharedKeySize)
	k.key.DecapsulateTo(secret, ciphertext)
	return secret, nil
}
