package kmipapi

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/subtle"
	"slices"
	"strconv"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/crypto"
)

// GCM's sizes in bytes (NIST SP 800-38D).
const (
	gcmIVSize     = 12
	maxGCMIVSize  = 128
	minGCMTagSize = 12
	gcmTagSize    = 16
)

// errCipher is the one error for data that does not decrypt.
var errCipher = failure(kmip.ResultReasonCryptographicFailure, "The data cannot be decrypted with this key and these parameters.")

func newBlockCipher(algorithm kmip.CryptographicAlgorithm, key []byte) (block cipher.Block, err error) {
	switch algorithm {
	case kmip.CryptographicAlgorithmAES:
		block, err = aes.NewCipher(key)
	case kmip.CryptographicAlgorithm3DES:
		block, err = des.NewTripleDESCipher(key)
	default:
		return nil, unsupported("Encryption with " + ttlv.EnumStr(algorithm))
	}
	if err != nil {
		return nil, failure(kmip.ResultReasonCryptographicFailure, "The key's length does not fit its algorithm.")
	}
	return block, nil
}

func (j *job) runSymmetric(algorithm kmip.CryptographicAlgorithm, key []byte) (res result, err error) {
	block, err := newBlockCipher(algorithm, key)
	if err != nil {
		return res, err
	}
	mode := j.params.BlockCipherMode
	if mode != kmip.BlockCipherModeGCM && len(j.aad)+len(j.tag) > 0 {
		return res, invalidField("Only GCM authenticates data.")
	}
	switch mode {
	case 0:
		err = invalidField("Neither the request nor the key has a Block Cipher Mode.")
	case kmip.BlockCipherModeECB:
		res.data, err = j.runBlocks(block)
	case kmip.BlockCipherModeCBC, kmip.BlockCipherModeCTR:
		if res.iv, err = j.prepareIV(block.BlockSize(), block.BlockSize(), block.BlockSize()); err == nil {
			res.data, err = j.runBlocks(block)
		}
	case kmip.BlockCipherModeGCM:
		if res.iv, err = j.prepareIV(cmp.Or(int(j.params.IVLength)/8, gcmIVSize), 1, maxGCMIVSize); err == nil {
			res.data, res.tag, err = j.runGCM(block)
		}
	default:
		err = unsupported("The Block Cipher Mode " + ttlv.EnumStr(mode))
	}
	return res, err
}

// prepareIV checks the size of the job's IV. If the request asks for a random one, it generates and returns it.
func (j *job) prepareIV(randomSize, least, most int) (generated []byte, err error) {
	random := !j.decrypts && j.params.RandomIV != nil && *j.params.RandomIV
	switch {
	case random && len(j.iv) > 0:
		return nil, invalidField("The request has an IV, and also asks for a random one.")
	case random && (randomSize < min(most, gcmIVSize) || randomSize > most):
		return nil, invalidField("A random IV cannot have this IV Length.")
	case random:
		j.iv = crypto.Random(randomSize)
		return j.iv, nil
	case len(j.iv) == 0:
		return nil, invalidMessage("The Block Cipher Mode needs an IV.")
	case len(j.iv) < least || len(j.iv) > most:
		return nil, invalidField("The IV cannot have " + strconv.Itoa(len(j.iv)) + " bytes.")
	}
	return nil, nil
}

// runBlocks does ECB, CBC or CTR. Padding does not apply to CTR.
func (j *job) runBlocks(block cipher.Block) ([]byte, error) {
	data, size := slices.Clone(j.data), block.BlockSize()
	if j.params.BlockCipherMode == kmip.BlockCipherModeCTR {
		cipher.NewCTR(block, j.iv).XORKeyStream(data, data)
		return data, nil
	}
	padded := j.params.PaddingMethod == kmip.PaddingMethodPKCS5
	if !padded && j.params.PaddingMethod > kmip.PaddingMethodNone {
		return nil, unsupported("The Padding Method " + ttlv.EnumStr(j.params.PaddingMethod))
	}
	if padded && !j.decrypts {
		n := size - len(data)%size
		data = append(data, bytes.Repeat([]byte{byte(n)}, n)...)
	}
	if len(data)%size != 0 {
		return nil, failure(kmip.ResultReasonCryptographicFailure, "The data is not a whole number of blocks.")
	}
	j.cryptBlocks(block, data)
	if padded && j.decrypts {
		return unpad(data, size)
	}
	return data, nil
}

// cryptBlocks works in place.
func (j *job) cryptBlocks(block cipher.Block, data []byte) {
	switch chained := j.params.BlockCipherMode == kmip.BlockCipherModeCBC; {
	case chained && j.decrypts:
		cipher.NewCBCDecrypter(block, j.iv).CryptBlocks(data, data)
	case chained:
		cipher.NewCBCEncrypter(block, j.iv).CryptBlocks(data, data)
	default:
		crypt := block.Encrypt
		if j.decrypts {
			crypt = block.Decrypt
		}
		for b := range slices.Chunk(data, block.BlockSize()) {
			crypt(b, b)
		}
	}
}

// unpad removes the padding of PKCS #5. It is no padding oracle, because the same caller could decrypt
// without padding.
func unpad(data []byte, size int) ([]byte, error) {
	if len(data) == 0 {
		return nil, errCipher
	}
	last := data[len(data)-1:]
	n := int(last[0])
	if n == 0 || n > size || !bytes.HasSuffix(data, bytes.Repeat(last, n)) {
		return nil, errCipher
	}
	return data[:len(data)-n], nil
}

func (j *job) runGCM(block cipher.Block) (data, tag []byte, err error) {
	tagSize := cmp.Or(int(j.params.TagLength), len(j.tag), gcmTagSize)
	if tagSize < minGCMTagSize || tagSize > gcmTagSize {
		return nil, nil, failure(kmip.ResultReasonGeneralFailure, "The Tag Length must be 12 to 16 bytes.") // as in OASIS's tests
	}
	aead, err := cipher.NewGCMWithNonceSize(block, len(j.iv))
	if err != nil {
		return nil, nil, unsupported("GCM with this key")
	}
	if j.decrypts {
		data, err = j.openGCM(aead, tagSize)
		return data, nil, err
	}
	sealed := aead.Seal(nil, j.iv, j.data, j.aad)[:len(j.data)+tagSize]
	if j.appendsTag {
		return sealed, nil, nil
	}
	return sealed[:len(j.data)], sealed[len(j.data):], nil
}

// openGCM accepts a truncated tag with any size of IV, which the standard library's Open does not. Sealing
// the ciphertext applies the same key stream and so gives the plaintext, and sealing that gives the tag.
func (j *job) openGCM(aead cipher.AEAD, tagSize int) ([]byte, error) {
	ciphertext, tag := j.data, j.tag
	if end := len(ciphertext) - tagSize; j.appendsTag && end >= 0 {
		ciphertext, tag = ciphertext[:end], ciphertext[end:]
	}
	plaintext := aead.Seal(nil, j.iv, ciphertext, nil)[:len(ciphertext)]
	expected := aead.Seal(nil, j.iv, plaintext, j.aad)[len(ciphertext):]
	if subtle.ConstantTimeCompare(tag, expected[:tagSize]) != 1 {
		clear(plaintext)
		return nil, errCipher
	}
	return plaintext, nil
}
