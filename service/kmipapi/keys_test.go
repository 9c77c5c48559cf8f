package kmipapi_test

import (
	"crypto"
	"encoding/hex"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

func fromHex(text string) []byte {
	b, _ := hex.DecodeString(text)
	return b
}

// The vectors are from NIST SP 800-38A, F.2.1 and F.5.1, and test case 2 of GCM's specification.
func TestCipherVectors(t *testing.T) {
	t.Parallel()
	c := start(t).client("db").in(kmip.V1_2)
	const key, block, zeros = "2b7e151628aed2a6abf7158809cf4f3c", "6bc1bee22e409f96e93d7e117393172a", "00000000000000000000000000000000"
	for _, v := range []struct {
		mode                           kmip.BlockCipherMode
		key, iv, plaintext, ciphertext string
	}{
		{kmip.BlockCipherModeCBC, key, "000102030405060708090a0b0c0d0e0f", block, "7649abac8119b246cee98e9b12e9197d"},
		{kmip.BlockCipherModeCTR, key, "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff", block, "874d6191b620e3261bef6864990db6ce"},
		{kmip.BlockCipherModeGCM, zeros, zeros[:24], zeros, "0388dace60b6a392f328c2b971b2fe78" + "ab6e47d42cec13bdf53a67b21257bddf"},
	} {
		id, params := c.register(registerAES(fromHex(v.key), active)), &kmip.CryptographicParameters{BlockCipherMode: v.mode}
		encrypted := c.want(success, &payloads.EncryptRequestPayload{
			UniqueIdentifier: id, CryptographicParameters: params, Data: fromHex(v.plaintext), IVCounterNonce: fromHex(v.iv)})
		c.same("the ciphertext", encrypted.(*payloads.EncryptResponsePayload).Data, fromHex(v.ciphertext))
		decrypted := c.want(success, &payloads.DecryptRequestPayload{
			UniqueIdentifier: id, CryptographicParameters: params, Data: fromHex(v.ciphertext), IVCounterNonce: fromHex(v.iv)})
		c.same("the plaintext", decrypted.(*payloads.DecryptResponsePayload).Data, fromHex(v.plaintext))
	}
}

func TestCipherRefusals(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	id, block := c.register(registerAES(make([]byte, 16), active)), make([]byte, 16)
	type params = kmip.CryptographicParameters
	const cbc, gcm, failed = kmip.BlockCipherModeCBC, kmip.BlockCipherModeGCM, kmip.ResultReasonCryptographicFailure
	for _, test := range []struct {
		want          kmip.ResultReason
		params        params
		data, iv, aad []byte
	}{
		{kmip.ResultReasonInvalidField, params{}, block, nil, nil},
		{kmip.ResultReasonInvalidField, params{BlockCipherMode: cbc}, block, block[:15], nil},
		{kmip.ResultReasonInvalidField, params{BlockCipherMode: cbc}, block, block, block},
		{kmip.ResultReasonInvalidField, params{BlockCipherMode: cbc, CryptographicAlgorithm: kmip.CryptographicAlgorithm3DES}, block, block, nil},
		{kmip.ResultReasonFeatureNotSupported, params{BlockCipherMode: kmip.BlockCipherModeXTS}, block, block, nil},
		{kmip.ResultReasonFeatureNotSupported, params{BlockCipherMode: cbc, PaddingMethod: kmip.PaddingMethodZeros}, block, block, nil},
		{failed, params{BlockCipherMode: cbc}, block[:15], block, nil},
		{failed, params{BlockCipherMode: cbc, PaddingMethod: kmip.PaddingMethodPKCS5}, block, block, nil},
		{failed, params{BlockCipherMode: cbc, PaddingMethod: kmip.PaddingMethodPKCS5}, nil, block, nil},
		{failed, params{BlockCipherMode: gcm}, block, block[:12], nil}, // no tag
	} {
		c.want(test.want, &payloads.DecryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: &test.params,
			Data: test.data, IVCounterNonce: test.iv, AuthenticatedEncryptionAdditionalData: test.aad})
	}
	onlyDecrypts := c.create(active, attribute(kmip.AttributeNameCryptographicUsageMask, kmip.CryptographicUsageDecrypt))
	c.want(refused, encryptBlock(onlyDecrypts))
	c.want(success, decryptBlock(onlyDecrypts))
}

func TestKeyPairsInEveryFormat(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	type formats = []kmip.KeyFormatType
	for _, test := range []struct {
		algorithm       kmip.CryptographicAlgorithm
		length          int32
		private, public formats
	}{
		{kmip.CryptographicAlgorithmRSA, 2048, formats{0, kmip.KeyFormatTypePKCS_8, kmip.KeyFormatTypeTransparentRSAPrivateKey},
			formats{0, kmip.KeyFormatTypeX_509, kmip.KeyFormatTypeTransparentRSAPublicKey}},
		{kmip.CryptographicAlgorithmEC, 384, formats{0, kmip.KeyFormatTypeECPrivateKey}, formats{0, kmip.KeyFormatTypeX_509}},
	} {
		pair := c.want(success, createPair(test.algorithm, test.length, name(ttlv.EnumStr(test.algorithm)))).(*payloads.CreateKeyPairResponsePayload)
		privateID, publicID := pair.PrivateKeyUniqueIdentifier, pair.PublicKeyUniqueIdentifier
		c.same("the link", c.value(privateID, kmip.AttributeNameLink), kmip.Link{LinkType: kmip.LinkTypePublicKeyLink, LinkedObjectIdentifier: publicID})
		for i := range test.private {
			private, privateErr := c.get(&payloads.GetRequestPayload{UniqueIdentifier: privateID, KeyFormatType: test.private[i]}).PrivateKey()
			public, publicErr := c.get(&payloads.GetRequestPayload{UniqueIdentifier: publicID, KeyFormatType: test.public[i]}).PublicKey()
			if privateErr != nil || publicErr != nil || !public.(interface{ Equal(crypto.PublicKey) bool }).Equal(private.(crypto.Signer).Public()) {
				t.Errorf("%s: the keys do not match: %v, %v", ttlv.EnumStr(test.private[i]), privateErr, publicErr)
			}
		}
		c.want(kmip.ResultReasonKeyFormatTypeNotSupported, &payloads.GetRequestPayload{UniqueIdentifier: publicID, KeyFormatType: kmip.KeyFormatTypePKCS_8})
		c.want(kmip.ResultReasonKeyFormatTypeNotSupported, &payloads.GetRequestPayload{UniqueIdentifier: privateID, KeyFormatType: kmip.KeyFormatTypeX_509})
	}
	c.want(kmip.ResultReasonInvalidField, createPair(kmip.CryptographicAlgorithmRSA, 16384))
}

func TestRegisteredKeysAreReturnedPlain(t *testing.T) {
	t.Parallel()
	c := start(t).client("db")
	key := []byte("0123456789abcdef")
	request := registerAES(key)
	request.Object.(*kmip.SymmetricKey).KeyBlock.KeyValue.Plain.Attribute = []kmip.Attribute{name("inner")}
	id := c.register(request)
	c.same("by the name inside the key value", c.locate(name("inner")), []string{id})
	c.same("the key", c.get(get(id)).Object, registerAES(key).Object)
	transparent := c.get(&payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: kmip.KeyFormatTypeTransparentSymmetricKey})
	c.same("the transparent key", transparent.Object.(*kmip.SymmetricKey).KeyBlock.KeyValue.Plain.KeyMaterial.TransparentSymmetricKey.Key, key)
	copied := c.register(registerObject(transparent.Object, active))
	c.want(success, activate(id))
	c.same("the ciphertexts of both", c.want(success, encryptBlock(copied)).(*payloads.EncryptResponsePayload).Data,
		c.want(success, encryptBlock(id)).(*payloads.EncryptResponsePayload).Data)
}
