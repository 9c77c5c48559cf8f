package kmipapi

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"math/big"

	"github.com/ovh/kmip-go"
)

// maxParsedKey limits the encoded asymmetric keys that are parsed, and thereby the time that this and their
// use take. RSA with 4,096 bits needs 2.5 KiB.
const maxParsedKey = 3 << 10

var errFormat = failure(kmip.ResultReasonKeyFormatTypeNotSupported, "The object is not available in this format.")

func newKeyBlock(format kmip.KeyFormatType, material kmip.KeyMaterial, algorithm kmip.CryptographicAlgorithm, length int32) kmip.KeyBlock {
	return kmip.KeyBlock{
		KeyFormatType: format, KeyValue: &kmip.KeyValue{Plain: &kmip.PlainKeyValue{KeyMaterial: material}},
		CryptographicAlgorithm: algorithm, CryptographicLength: length,
	}
}

// newKey returns a symmetric, private or public key.
func newKey(kind kmip.ObjectType, block kmip.KeyBlock) kmip.Object {
	switch kind {
	case kmip.ObjectTypePrivateKey:
		return &kmip.PrivateKey{KeyBlock: block}
	case kmip.ObjectTypePublicKey:
		return &kmip.PublicKey{KeyBlock: block}
	}
	return &kmip.SymmetricKey{KeyBlock: block}
}

// keyBlockOf returns nil for an Opaque Object.
func keyBlockOf(value kmip.Object) *kmip.KeyBlock {
	switch v := value.(type) {
	case *kmip.SymmetricKey:
		return &v.KeyBlock
	case *kmip.SecretData:
		return &v.KeyBlock
	case *kmip.PrivateKey:
		return &v.KeyBlock
	case *kmip.PublicKey:
		return &v.KeyBlock
	}
	return nil
}

func (o *object) isAsymmetric() bool {
	return kmip.ObjectType(o.Type) == kmip.ObjectTypePrivateKey || kmip.ObjectType(o.Type) == kmip.ObjectTypePublicKey
}

// decodeValue decodes what unseal returned.
func (o *object) decodeValue(encoded item) (kmip.Object, error) {
	if o.isAsymmetric() && len(encoded) > maxParsedKey {
		return nil, unsupported("Using or converting a key of this size")
	}
	value, err := kmip.NewObjectForType(kmip.ObjectType(o.Type))
	if err != nil || !decode(encoded, value) {
		return nil, errCorrupt
	}
	return value, nil
}

// parseKey returns the standard library's form of a private or public key, or nil. Keys are stored as
// clients registered them, and the library panics on some incomplete ones.
func parseKey(value kmip.Object) any {
	defer func() { _ = recover() }()
	var key any
	var err error
	switch v := value.(type) {
	case *kmip.PrivateKey:
		key, err = v.CryptoPrivateKey()
	case *kmip.PublicKey:
		key, err = v.CryptoPublicKey()
	}
	if private, ok := key.(*rsa.PrivateKey); ok && err == nil {
		err = private.Validate()
	}
	if private, ok := key.(*ecdsa.PrivateKey); ok && err == nil {
		_, err = private.Bytes() // it checks the scalar's range
	}
	return when(err == nil, key)
}

// convert changes the format of a value.
func convert(value kmip.Object, format kmip.KeyFormatType) error {
	var material kmip.KeyMaterial
	switch v := value.(type) {
	case *kmip.SymmetricKey:
		material = symmetricMaterial(v, format)
	case *kmip.SecretData:
		if data, err := v.Data(); err == nil && (format == kmip.KeyFormatTypeRaw || format == kmip.KeyFormatTypeOpaque) {
			material.Bytes = &data
		}
	default:
		material = asymmetricMaterial(parseKey(value), format)
	}
	if material == (kmip.KeyMaterial{}) {
		return errFormat
	}
	block := keyBlockOf(value)
	*block = newKeyBlock(format, material, block.CryptographicAlgorithm, block.CryptographicLength)
	return nil
}

// symmetricMaterial returns the zero value if the key has no such format.
func symmetricMaterial(value *kmip.SymmetricKey, format kmip.KeyFormatType) (material kmip.KeyMaterial) {
	switch key, err := value.KeyMaterial(); {
	case err != nil:
	case format == kmip.KeyFormatTypeRaw:
		material.Bytes = &key
	case format == kmip.KeyFormatTypeTransparentSymmetricKey:
		material.TransparentSymmetricKey = &kmip.TransparentSymmetricKey{Key: key}
	}
	return material
}

// asymmetricMaterial returns the zero value if the key has no such format.
func asymmetricMaterial(key any, format kmip.KeyFormatType) (material kmip.KeyMaterial) {
	private, isPrivate := key.(*rsa.PrivateKey)
	public, isPublic := key.(*rsa.PublicKey)
	ec, isEC := key.(*ecdsa.PrivateKey)
	switch {
	case format == kmip.KeyFormatTypePKCS_8:
		return derMaterial(x509.MarshalPKCS8PrivateKey(key))
	case format == kmip.KeyFormatTypeX_509:
		return derMaterial(x509.MarshalPKIXPublicKey(key))
	case format == kmip.KeyFormatTypeECPrivateKey && isEC:
		return derMaterial(x509.MarshalECPrivateKey(ec))
	case format == kmip.KeyFormatTypePKCS_1 && isPrivate:
		return derMaterial(x509.MarshalPKCS1PrivateKey(private), nil)
	case format == kmip.KeyFormatTypePKCS_1 && isPublic:
		return derMaterial(x509.MarshalPKCS1PublicKey(public), nil)
	case format == kmip.KeyFormatTypeTransparentRSAPublicKey && isPublic:
		material.TransparentRSAPublicKey = &kmip.TransparentRSAPublicKey{Modulus: *public.N, PublicExponent: *big.NewInt(int64(public.E))}
	case format == kmip.KeyFormatTypeTransparentRSAPrivateKey && isPrivate && len(private.Primes) == 2:
		material.TransparentRSAPrivateKey = transparentRSA(private)
	}
	return material
}

func derMaterial(der []byte, err error) kmip.KeyMaterial {
	if err != nil {
		return kmip.KeyMaterial{}
	}
	return kmip.KeyMaterial{Bytes: &der}
}

func transparentRSA(key *rsa.PrivateKey) *kmip.TransparentRSAPrivateKey {
	key.Precompute()
	return &kmip.TransparentRSAPrivateKey{
		Modulus: *key.N, PrivateExponent: key.D, PublicExponent: big.NewInt(int64(key.E)), P: key.Primes[0], Q: key.Primes[1],
		PrimeExponentP: key.Precomputed.Dp, PrimeExponentQ: key.Precomputed.Dq, CRTCoefficient: key.Precomputed.Qinv,
	}
}
