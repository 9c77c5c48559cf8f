package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
)

// The format of a sealed root key (sizes in bytes):
//
//	magic 8 ‖ format 1 ‖ length of kind 1 ‖ kind ‖ key id 8 ‖ nonce 12 ‖ ciphertext ‖ tag 16
//
// Everything before the nonce, and the Binding, are AES-256-GCM's associated data. The nonce is
// random: a seal key is used only a few times in its life, and SP 800-38D allows 2^32 uses.
const (
	magic     = "KMSDROOT"
	format    = 1
	keySize   = 32
	keyIDSize = 8
	overhead  = 12 + 16 // nonce and tag
	maxSealed = 1024    // a root key has 32 bytes
	keyIDInfo = "kmsd/seal-key-id/v1"

	kindMemory     = "memory"
	kindFile       = "file"
	kindPassphrase = "passphrase"
)

// box implements a seal whose AES-256 key is in memory. The key is held in a closure, out of reach
// of formatters and loggers.
type box struct {
	kind string
	key  func() []byte
}

// newBox takes ownership of key, keySize bytes.
func newBox(kind string, key []byte) *box {
	return &box{kind: kind, key: func() []byte { return key }}
}

// keyID names the key without disclosing it.
func (b *box) keyID() []byte {
	mac := hmac.New(sha256.New, b.key())
	mac.Write([]byte(keyIDInfo))
	return mac.Sum(nil)[:keyIDSize]
}

func (b *box) seal(plaintext []byte, to Binding) ([]byte, error) {
	aead, err := b.aead()
	if err != nil {
		return nil, err
	}
	head := append([]byte(magic), format, byte(len(b.kind)))
	head = append(append(head, b.kind...), b.keyID()...)
	if len(head)+overhead+len(plaintext) > maxSealed {
		return nil, fmt.Errorf("kmsd: %d bytes are too many for a %s seal", len(plaintext), b.kind)
	}
	return aead.Seal(head, nil, plaintext, bind(head, to)), nil
}

// open checks the kind and the key ID first, to give a better error message. Both are
// authenticated, so forging one only changes which error is returned.
func (b *box) open(sealed []byte, to Binding) ([]byte, error) {
	if err := checkKind(b.kind, sealed); err != nil {
		return nil, err
	}
	keyID, head, err := parse(sealed)
	if err != nil {
		return nil, err
	}
	switch same := hmac.Equal(keyID, b.keyID()); {
	case !same && b.kind == kindPassphrase:
		return nil, fmt.Errorf("kmsd: %w: the root key was sealed with the passphrase seal's key %x, but this passphrase gives %x",
			errWrongPassphrase, keyID, b.keyID())
	case !same:
		return nil, fmt.Errorf("kmsd: the root key was sealed with the %s seal's key %s, but this seal has key %s: configure the key that it was sealed with",
			b.kind, hex.EncodeToString(keyID), hex.EncodeToString(b.keyID()))
	}
	aead, err := b.aead()
	if err != nil {
		return nil, err
	}
	out, err := aead.Open(nil, nil, sealed[len(head):], bind(head, to))
	if err != nil {
		return nil, errors.New("kmsd: the sealed root key cannot be decrypted: the file was changed, or belongs to another node or cluster: restore it, or run kmsd doctor")
	}
	return out, nil
}

var errMalformed = errors.New("kmsd: the sealed root key is truncated or too long: restore it, or run kmsd doctor")

// errOtherKind ends the error for a root key that another kind of seal has sealed.
var errOtherKind = errors.New("configure the seal that it was sealed with")

// fixedHeadSize is the size of the fixed-length part of the header.
const fixedHeadSize = len(magic) + 2

// checkKind returns an error unless sealed was sealed by the given kind of seal.
func checkKind(kind string, sealed []byte) error {
	if len(sealed) < fixedHeadSize || string(sealed[:len(magic)]) != magic {
		return errors.New("kmsd: this is not a sealed root key")
	}
	if f := sealed[len(magic)]; f != format {
		return fmt.Errorf("kmsd: the sealed root key has format %d, but this version reads %d", f, format)
	}
	end := fixedHeadSize + int(sealed[fixedHeadSize-1])
	if len(sealed) < end {
		return errMalformed
	}
	if by := string(sealed[fixedHeadSize:end]); by != kind {
		return fmt.Errorf("kmsd: the root key was sealed by a %q seal, but a %q seal is configured: %w", by, kind, errOtherKind)
	}
	return nil
}

// parse reads the rest of the header of a sealed root key that has passed checkKind.
func parse(sealed []byte) (keyID, head []byte, err error) {
	end := fixedHeadSize + int(sealed[fixedHeadSize-1]) + keyIDSize
	if len(sealed) < end+overhead || len(sealed) > maxSealed {
		return nil, nil, errMalformed
	}
	return sealed[end-keyIDSize : end], sealed[:end], nil
}

// bind returns the associated data: the length-prefixed header, followed by the binding.
func bind(head []byte, to Binding) []byte {
	out := binary.BigEndian.AppendUint32(nil, uint32(len(head)))
	return append(append(out, head...), to.bytes()...)
}

func (b *box) aead() (cipher.AEAD, error) {
	block, err := aes.NewCipher(b.key())
	if err != nil {
		return nil, fmt.Errorf("building the %s seal's cipher: %w", b.kind, err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("building the %s seal's cipher: %w", b.kind, err)
	}
	return aead, nil
}

// newKey returns a random key. crypto/rand never returns an error.
func newKey() []byte {
	key := make([]byte, keySize)
	_, _ = rand.Read(key)
	return key
}
