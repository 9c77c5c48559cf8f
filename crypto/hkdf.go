package crypto

import (
	"crypto/fips140"
	"crypto/sha256"
	"crypto/subtle"
)

// messageKeys are a message's AES key, followed by its key commitment.
type messageKeys [keySize + commitmentSize]byte

// derive sets k to HKDF-SHA-256 (RFC 5869) of secret. The salt has at most 64 bytes.
//
// Every Encrypt and Decrypt runs it, and crypto/hkdf takes twice as long because it allocates twenty
// times. That package is used only in FIPS 140-3 mode, which requires the module's implementation.
func (k *messageKeys) derive(secret, salt []byte, info string) {
	if fips140.Enabled() {
		keys := deriveKey(secret, salt, info, len(k))
		copy(k[:], keys)
		Wipe(keys)
		return
	}
	var prk [sha256.Size]byte
	defer Wipe(prk[:])
	first, second, label := k[:sha256.Size], k[sha256.Size:], []byte(info)
	hmacSHA256(prk[:], salt, secret)
	hmacSHA256(first, prk[:], label, []byte{1})
	hmacSHA256(second, prk[:], first, label, []byte{2})
}

// hmacSHA256 writes the HMAC (RFC 2104) of the parts to sum. The key has at most 64 bytes.
func hmacSHA256(sum, key []byte, parts ...[]byte) {
	var pad [sha256.BlockSize]byte
	defer Wipe(pad[:])
	h := sha256.New()
	h.Write(padKey(&pad, key, &innerPad))
	for _, part := range parts {
		h.Write(part)
	}
	h.Sum(sum[:0])
	h.Reset()
	h.Write(padKey(&pad, key, &outerPad))
	h.Write(sum)
	h.Sum(sum[:0])
}

var innerPad, outerPad = filledBlock(0x36), filledBlock(0x5c)

func filledBlock(b byte) (block [sha256.BlockSize]byte) {
	for i := range block {
		block[i] = b
	}
	return block
}

// padKey returns the key, extended with zeros to one block, XOR pad. It stores the result in dst.
func padKey(dst *[sha256.BlockSize]byte, key []byte, pad *[sha256.BlockSize]byte) []byte {
	*dst = *pad
	subtle.XORBytes(dst[:len(key)], pad[:], key)
	return dst[:]
}
