package keycmd

import (
	"crypto/aes"
	"encoding/binary"
	"slices"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/kms"
)

func wrapWithRSA(publicKey, material []byte) ([]byte, error) {
	key, err := kmscrypto.ParsePublicKey(kms.RSA3072, publicKey)
	if err != nil {
		return nil, err
	}
	return key.Encrypt("RSAES_OAEP_SHA_256", material)
}

// wrapWithAES is RSA_AES_KEY_WRAP_SHA_256, for material of more than eight bytes. The standard library
// lacks its AES Key Wrap with Padding (RFC 5649 §4.1).
func wrapWithAES(publicKey, material []byte) ([]byte, error) {
	key := kmscrypto.NewMaterial()
	defer clear(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	const half, rounds, initialValue = 8, 6, 0xA65959A6 << 32
	halves := (len(material) + half - 1) / half
	body, b := make([]byte, halves*half), make([]byte, aes.BlockSize)
	copy(body, material)
	binary.BigEndian.PutUint64(b, initialValue|uint64(len(material)))
	for step := range rounds * halves {
		part := body[step%halves*half:][:half]
		copy(b[half:], part)
		block.Encrypt(b, b)
		binary.BigEndian.PutUint64(b, binary.BigEndian.Uint64(b)^uint64(step+1))
		copy(part, b[half:])
	}
	wrappedKey, err := wrapWithRSA(publicKey, key)
	return slices.Concat(wrappedKey, b[:half], body), err
}
