package esdk

import (
	"bytes"
	"errors"
)

// SealShort returns a whole message for a plaintext that is shorter than a frame. Unlike an
// Encrypter, it needs no buffer of a frame's size and no goroutine.
func SealShort(h Header, dataKey, plaintext []byte) ([]byte, error) {
	if len(plaintext) >= int(h.FrameLength) {
		return nil, errors.New("esdk: the plaintext needs more than one frame")
	}
	e, err := NewEncrypter(h, dataKey)
	if err != nil {
		return nil, err
	}
	f := frame{label: labelFinal, sequence: 1, length: len(plaintext)}
	c := frameCipher{aead: e.aead, messageID: h.MessageID}
	c.prepare(f)
	return c.aead.Seal(appendFramePrefix(e.raw, f), c.nonce[:], plaintext, c.aad), nil
}

// OpenShort decrypts a message that SealShort wrote. unwrap returns the data key for the header,
// which is not authenticated yet. OpenShort wipes that key.
func OpenShort(message []byte, unwrap func(*Header) ([]byte, error)) ([]byte, error) {
	r := fieldReader{src: bytes.NewReader(message), raw: make([]byte, 0, len(message))}
	m := Message{Header: r.header()}
	r.bytes(tagSize)
	if r.err != nil {
		return nil, r.err
	}
	m.raw = r.raw
	body := message[len(m.raw):]
	f := frame{label: labelFinal, sequence: 1, length: len(body) - maxFramePrefix - tagSize}
	if m.Suite != Unsigned || f.length < 0 || !bytes.HasPrefix(body, appendFramePrefix(make([]byte, 0, maxFramePrefix), f)) {
		return nil, Unsupported("it is signed, or its body is not one final frame")
	}
	dataKey, err := unwrap(&m.Header)
	if err != nil {
		return nil, err
	}
	defer clear(dataKey)
	if err := m.Authenticate(dataKey); err != nil {
		return nil, err
	}
	c := frameCipher{aead: m.aead, messageID: m.MessageID}
	return c.open(f, bytes.Clone(body[maxFramePrefix:]))
}
