package kmipapi

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1" // for oaepHashes
	_ "crypto/sha256"
	_ "crypto/sha512"

	"github.com/ovh/kmip-go"
)

// maxRSABits limits the keys that encrypt and decrypt.
const maxRSABits = 4096

var oaepHashes = map[kmip.HashingAlgorithm]crypto.Hash{
	kmip.HashingAlgorithmSHA_1: crypto.SHA1, kmip.HashingAlgorithmSHA_224: crypto.SHA224, kmip.HashingAlgorithmSHA_256: crypto.SHA256,
	kmip.HashingAlgorithmSHA_384: crypto.SHA384, kmip.HashingAlgorithmSHA_512: crypto.SHA512,
}

// oaepOptions applies the defaults of PKCS #1, which are SHA-1 for both hashes.
func (j *job) oaepOptions() (*rsa.OAEPOptions, error) {
	options := &rsa.OAEPOptions{
		Hash:    oaepHashes[cmp.Or(j.params.HashingAlgorithm, kmip.HashingAlgorithmSHA_1)],
		MGFHash: oaepHashes[cmp.Or(j.params.MaskGeneratorHashingAlgorithm, kmip.HashingAlgorithmSHA_1)],
		Label:   j.params.PSource,
	}
	if j.params.PaddingMethod != kmip.PaddingMethodOAEP || options.Hash == 0 || options.MGFHash == 0 || len(j.aad)+len(j.tag) > 0 {
		return nil, unsupported("Asymmetric encryption other than RSA-OAEP with SHA-1 or SHA-2")
	}
	return options, nil
}

// runRSA encrypts with a public key, or decrypts with a private key.
func (j *job) runRSA(o *object, encoded item) (res result, err error) {
	options, err := j.oaepOptions()
	if err != nil {
		return res, err
	}
	value, err := o.decodeValue(encoded)
	if err != nil {
		return res, err
	}
	key := parseKey(value)
	if private, ok := key.(*rsa.PrivateKey); ok && j.decrypts && private.N.BitLen() <= maxRSABits {
		if res.data, err = private.Decrypt(nil, j.data, options); err != nil {
			return res, errCipher
		}
		return res, nil
	}
	public, ok := key.(*rsa.PublicKey)
	if !ok || j.decrypts || public.N.BitLen() > maxRSABits {
		return res, denied("Encrypt needs a public RSA key and Decrypt a private one, with at most 4,096 bits.")
	}
	if res.data, err = rsa.EncryptOAEPWithOptions(rand.Reader, public, j.data, options); err != nil {
		return res, failure(kmip.ResultReasonCryptographicFailure, "The data is too long for the key, or the key is invalid.")
	}
	return res, nil
}
