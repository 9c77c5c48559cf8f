package keycmd

import (
	"slices"

	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func wrapWithRSA(publicKey, material []byte) ([]byte, error) {
	key, err := kmscrypto.ParsePublicKey(awstypes.RSA3072, publicKey)
	if err != nil {
		return nil, err
	}
	return key.Encrypt("RSAES_OAEP_SHA_256", material)
}

// wrapWithAES encrypts key material for an import with RSA_AES_KEY_WRAP_SHA_256.
func wrapWithAES(publicKey, material []byte) ([]byte, error) {
	key := kmscrypto.NewMaterial()
	defer clear(key)
	wrapped, err := kmscrypto.WrapKWP(key, material)
	if err != nil {
		return nil, err
	}
	wrappedKey, err := wrapWithRSA(publicKey, key)
	return slices.Concat(wrappedKey, wrapped), err
}
