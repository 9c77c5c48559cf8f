package esdk

import (
	"bytes"
	"crypto/cipher"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"hash"
)

const format1MessageIDSize = 16

// format1Suites have no key commitment, so one message can give different plaintexts under different keys.
var format1Suites = map[Suite]struct {
	name    string
	keySize int
	kdf     func() hash.Hash // nil if the data key is used as it is
	curve   elliptic.Curve   // nil without a signature
}{
	0x0014: {"AES_128_GCM_IV12_TAG16", 16, nil, nil},
	0x0046: {"AES_192_GCM_IV12_TAG16", 24, nil, nil},
	0x0078: {"AES_256_GCM_IV12_TAG16", 32, nil, nil},
	0x0114: {"AES_128_GCM_IV12_TAG16_HKDF_SHA256", 16, sha256.New, nil},
	0x0146: {"AES_192_GCM_IV12_TAG16_HKDF_SHA256", 24, sha256.New, nil},
	0x0178: {"AES_256_GCM_IV12_TAG16_HKDF_SHA256", 32, sha256.New, nil},
	0x0214: {"AES_128_GCM_IV12_TAG16_HKDF_SHA256_ECDSA_P256", 16, sha256.New, elliptic.P256()},
	0x0346: {"AES_192_GCM_IV12_TAG16_HKDF_SHA384_ECDSA_P384", 24, sha512.New384, elliptic.P384()},
	0x0378: {"AES_256_GCM_IV12_TAG16_HKDF_SHA384_ECDSA_P384", 32, sha512.New384, elliptic.P384()},
}

// IsFormat1 reports whether the suite belongs to message format 1.
func (s Suite) IsFormat1() bool { return format1Suites[s].keySize != 0 }

// IsSigned reports whether the suite's messages have a signature.
func (s Suite) IsSigned() bool { return s == Signed || format1Suites[s].curve != nil }

// format1Header reads a header up to its authentication tag, and so includes the tag's nonce.
func (r *fieldReader) format1Header() Header {
	r.bytes(2) // the version and the type
	h := Header{Suite: Suite(r.uint16())}
	if !h.Suite.IsFormat1() {
		r.fail(Unsupported("it has the unknown suite %v of format 1", h.Suite))
	}
	h.MessageID = r.bytes(format1MessageIDSize)
	contentType := r.contextAndKeys(&h)
	if !bytes.Equal(r.bytes(5), []byte{0, 0, 0, 0, nonceSize}) {
		r.fail(corrupt("its reserved field or nonce length is wrong"))
	}
	h.FrameLength = r.frameLength(contentType)
	r.bytes(nonceSize)
	return h
}

func (m *Message) authenticateFormat1(dataKey []byte) error {
	aead, err := format1Cipher(&m.Header, dataKey)
	if err != nil {
		return err
	}
	tagAt := len(m.raw) - tagSize
	if _, err := aead.Open(nil, m.raw[tagAt-nonceSize:tagAt], m.raw[tagAt:], m.raw[:tagAt-nonceSize]); err != nil {
		return corrupt("its header fails authentication")
	}
	m.aead = aead
	return nil
}

func format1Cipher(h *Header, dataKey []byte) (cipher.AEAD, error) {
	suite := format1Suites[h.Suite]
	if len(dataKey) != suite.keySize {
		return nil, corrupt("its data key has %d bytes instead of %d", len(dataKey), suite.keySize)
	}
	if suite.kdf == nil {
		return newGCM(dataKey)
	}
	info := append(binary.BigEndian.AppendUint16(nil, uint16(h.Suite)), h.MessageID...)
	key, err := hkdf.Key(suite.kdf, dataKey, nil, string(info), suite.keySize)
	if err != nil {
		return nil, err
	}
	defer clear(key)
	return newGCM(key)
}
