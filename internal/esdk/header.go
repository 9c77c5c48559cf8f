package esdk

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// MaxKeys is the most wrapped keys that a message may have. It bounds the KMS calls that a message
// can cause.
const MaxKeys = 32

const (
	formatVersion = 2
	maxHeaderSize = 512 << 10
	messageIDSize = 32

	contentUnframed = 1
	contentFramed   = 2
)

// Suite identifies the algorithms of a message.
type Suite uint16

// The suites of format 2. Both use AES-256-GCM, HKDF-SHA-512 and key commitment.
const (
	Unsigned Suite = 0x0478
	Signed   Suite = 0x0578 // with an ECDSA P-384 signature
)

// String returns the suite's name in the AWS Encryption SDK.
func (s Suite) String() string {
	switch s {
	case Unsigned:
		return "AES_256_GCM_HKDF_SHA512_COMMIT_KEY"
	case Signed:
		return "AES_256_GCM_HKDF_SHA512_COMMIT_KEY_ECDSA_P384"
	}
	return cmp.Or(format1Suites[s].name, fmt.Sprintf("%#04x", uint16(s)))
}

// ProviderKMS is the provider of data keys that a symmetric KMS key wraps.
const ProviderKMS = "aws-kms"

// WrappedKey is an encrypted copy of a message's data key.
type WrappedKey struct {
	Provider string
	// Info is the key's ARN if the provider is ProviderKMS. Other providers store arbitrary bytes.
	Info       string
	Ciphertext []byte
}

// Header is the unencrypted beginning of a message.
type Header struct {
	Suite     Suite
	MessageID []byte
	Context   map[string]string
	Keys      []WrappedKey
	// FrameLength is the size of each frame's plaintext, or 0 if the body is not framed.
	FrameLength uint32

	commitment []byte
}

// NewHeader returns the header of a new, unsigned message.
func NewHeader(context map[string]string, keys ...WrappedKey) Header {
	h := Header{Suite: Unsigned, MessageID: make([]byte, messageIDSize), Context: context, Keys: keys, FrameLength: FrameLength}
	rand.Read(h.MessageID)
	return h
}

// marshal returns the header without its authentication tag.
func (h *Header) marshal() ([]byte, error) {
	b := binary.BigEndian.AppendUint16([]byte{formatVersion}, uint16(h.Suite))
	b = append(b, h.MessageID...)
	b = appendField(b, marshalContext(h.Context))
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.Keys)))
	for _, key := range h.Keys {
		if max(len(key.Info), len(key.Ciphertext)) > math.MaxUint16 {
			return nil, errors.New("the KMS returned a wrapped key that is too long for the header")
		}
		b = appendField(b, key.Provider)
		b = appendField(b, key.Info)
		b = appendField(b, key.Ciphertext)
	}
	b = append(b, contentFramed)
	b = binary.BigEndian.AppendUint32(b, h.FrameLength)
	b = append(b, h.commitment...)
	if len(b)+tagSize > maxHeaderSize {
		return nil, errors.New("the wrapped keys are too long for the header: use fewer keys")
	}
	return b, nil
}

func appendField[T string | []byte](b []byte, field T) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(field)))
	return append(b, field...)
}

// fieldReader reads big-endian fields and keeps their bytes. After an error it returns zeros.
type fieldReader struct {
	src io.Reader
	raw []byte
	err error
}

func (r *fieldReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// bytes reads n bytes, where n is at most 65,535.
func (r *fieldReader) bytes(n int) []byte {
	if len(r.raw)+n > maxHeaderSize {
		r.fail(Unsupported("its header exceeds %d KiB", maxHeaderSize>>10))
	}
	b := make([]byte, n)
	if r.err == nil {
		r.err = readFull(r.src, b)
		r.raw = append(r.raw, b...)
	}
	if r.err != nil {
		clear(b)
	}
	return b
}

func (r *fieldReader) uint16() int    { return int(binary.BigEndian.Uint16(r.bytes(2))) }
func (r *fieldReader) uint32() uint32 { return binary.BigEndian.Uint32(r.bytes(4)) }

// field reads a 16-bit length and that many bytes.
func (r *fieldReader) field() []byte { return r.bytes(r.uint16()) }

// header reads a header, up to its authentication tag, that checkFormat has accepted.
func (r *fieldReader) header() Header {
	var h Header
	r.bytes(1) // the version
	h.Suite = Suite(r.uint16())
	h.MessageID = r.bytes(messageIDSize)
	h.FrameLength = r.frameLength(r.contextAndKeys(&h))
	h.commitment = r.bytes(KeySize)
	return h
}

// contextAndKeys reads the part of a header that both formats share.
func (r *fieldReader) contextAndKeys(h *Header) (contentType byte) {
	context, err := parseContext(r.field())
	r.fail(err)
	h.Context, h.Keys = context, r.wrappedKeys()
	return r.bytes(1)[0]
}

func (r *fieldReader) frameLength(contentType byte) uint32 {
	length := r.uint32()
	framed := contentType == contentFramed && length > 0
	unframed := contentType == contentUnframed && length == 0
	if !framed && !unframed {
		r.fail(corrupt("content type %d with frame length %d", contentType, length))
	}
	return length
}

func (r *fieldReader) wrappedKeys() []WrappedKey {
	count := r.uint16()
	if count == 0 {
		r.fail(corrupt("it has no wrapped key"))
	}
	if count > MaxKeys {
		r.fail(Unsupported("it has %d wrapped keys, and the limit is %d", count, MaxKeys))
	}
	var keys []WrappedKey
	for len(keys) < count && r.err == nil {
		keys = append(keys, WrappedKey{Provider: string(r.field()), Info: string(r.field()), Ciphertext: r.field()})
	}
	return keys
}

// magicSize is the number of bytes that checkFormat needs.
const magicSize = 4

// base64Magic lists the first bytes of supported messages in base64.
var base64Magic = []string{"AgR4", "AgV4", "AYAA", "AYAB", "AYAC", "AYAD"}

// checkFormat accepts the first bytes of a supported message, and otherwise says what they are.
func checkFormat(magic []byte) error {
	startsWith := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return bytes.HasPrefix(magic, []byte(prefix)) })
	}
	switch {
	case startsWith("\x02\x04\x78", "\x02\x05\x78", "\x01\x80"):
		return nil
	case len(magic) == 0:
		return fmt.Errorf("%w: the input is empty", ErrNotEncrypted)
	case startsWith("\x01\x01", "\x01\x02", "AQE", "AQI"):
		return fmt.Errorf("%w: it looks like a ciphertext of KMS itself", ErrNotEncrypted)
	case startsWith("age-"):
		return fmt.Errorf("%w in the AWS Encryption SDK's format: it looks like an age file, so use age -d", ErrNotEncrypted)
	}
	return fmt.Errorf("%w: expected the output of kmsd encrypt or of an AWS Encryption SDK", ErrNotEncrypted)
}
