package esdk

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
)

// KeySize is the size of a data key, in bytes.
const KeySize = 32

const (
	nonceSize = 12
	tagSize   = 16
)

// The labels in the associated data that tell the kinds of frames apart.
const (
	labelRegular  = "AWSKMSEncryptionClient Frame"
	labelFinal    = "AWSKMSEncryptionClient Final Frame"
	labelUnframed = "AWSKMSEncryptionClient Single Block"
)

// finalMarker precedes the final frame's sequence number. No regular frame can have this number.
const finalMarker = 0xFFFFFFFF

// deriveKeys returns a message's cipher and the commitment to its data key.
func deriveKeys(h *Header, dataKey []byte) (cipher.AEAD, []byte, error) {
	if len(dataKey) != KeySize {
		return nil, nil, fmt.Errorf("the KMS returned a data key of %d bytes instead of %d", len(dataKey), KeySize)
	}
	secret, err := hkdf.Extract(sha512.New, dataKey, h.MessageID)
	if err != nil {
		return nil, nil, err
	}
	defer clear(secret)
	commitment, err := hkdf.Expand(sha512.New, secret, "COMMITKEY", KeySize)
	if err != nil {
		return nil, nil, err
	}
	suiteID := binary.BigEndian.AppendUint16(nil, uint16(h.Suite))
	key, err := hkdf.Expand(sha512.New, secret, string(suiteID)+"DERIVEKEY", KeySize)
	if err != nil {
		return nil, nil, err
	}
	defer clear(key)
	aead, err := newGCM(key)
	return aead, commitment, err
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// nonceOf returns the nonce of a frame. Frames count from 1, and the header's tag uses 0.
func nonceOf(sequence uint32) (nonce [nonceSize]byte) {
	binary.BigEndian.PutUint32(nonce[nonceSize-4:], sequence)
	return nonce
}

// frame describes one separately authenticated part of a body. An unframed body is a single frame.
type frame struct {
	label    string
	sequence uint32
	length   int // of the plaintext
}

func (f frame) last() bool { return f.label != labelRegular }

// frameCipher encrypts and decrypts frames in place. It belongs to one goroutine.
type frameCipher struct {
	aead      cipher.AEAD
	messageID []byte
	nonce     [nonceSize]byte
	aad       []byte
	// stored has the nonces of the next frames in format 1, where early SDKs chose them at random.
	stored [][nonceSize]byte
}

func (c *frameCipher) prepare(f frame) {
	c.nonce = nonceOf(f.sequence)
	if len(c.stored) > 0 {
		c.nonce, c.stored = c.stored[0], c.stored[1:]
	}
	c.aad = append(c.aad[:0], c.messageID...)
	c.aad = append(c.aad, f.label...)
	c.aad = binary.BigEndian.AppendUint32(c.aad, f.sequence)
	c.aad = binary.BigEndian.AppendUint64(c.aad, uint64(f.length))
}

// seal encrypts the plaintext at the start of buf, and puts the tag after it.
func (c *frameCipher) seal(f frame, buf []byte) {
	c.prepare(f)
	c.aead.Seal(buf[:0], c.nonce[:], buf[:f.length], c.aad)
}

// open decrypts the ciphertext and tag at the start of buf.
func (c *frameCipher) open(f frame, buf []byte) ([]byte, error) {
	c.prepare(f)
	plaintext, err := c.aead.Open(buf[:0], c.nonce[:], buf[:f.length+tagSize], c.aad)
	if err != nil {
		return nil, corrupt("frame %d fails authentication", f.sequence)
	}
	return plaintext, nil
}
