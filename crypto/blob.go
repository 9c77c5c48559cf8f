package crypto

import (
	"encoding/hex"
	"errors"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The symmetric ciphertext blob that clients keep (sizes in bytes):
//
//	version 1 ‖ algorithm 1 ‖ form of the key id 1 ‖ key id 16 ‖ material id 16 ‖
//	salt 16 ‖ commitment 32 ‖ nonce 12 ‖ ciphertext ‖ tag 16
//
// Everything before the nonce is the header. The message key and the commitment are the two halves
// of HKDF-SHA-256(material, salt, blobInfo ‖ form ‖ key id ‖ material id). The associated
// data is header ‖ canonical context, which is unambiguous because the header has a fixed size.
// The commitment ensures that a blob decrypts under at most one key, which AES-GCM does not
// guarantee.
//
// The blobs of the built-in services, Secrets Manager and Parameter Store, differ only in their
// version, 'S'. It is part of the associated data, so nobody can turn one kind into the other.
const (
	blobInfo = "kmsd/enc/v1"

	blobVersion    = 1
	builtInVersion = 'S'
	blobAlgorithm  = 1 // AES-256-GCM, key and commitment by HKDF-SHA-256

	keyIDUUID = 1 // the 32 digits of a UUID
	keyIDMRK  = 2 // the 32 digits after "mrk-"

	keyIDSize      = 16
	materialIDSize = 16 // the first bytes of the KeyMaterialId
	commitmentSize = 32

	keyIDAt      = 2
	materialIDAt = keyIDAt + 1 + keyIDSize
	saltAt       = materialIDAt + materialIDSize
	commitmentAt = saltAt + saltSize
	blobHeadSize = commitmentAt + commitmentSize

	// BlobOverhead is how much longer than its plaintext a blob is, in bytes.
	BlobOverhead = blobHeadSize + nonceSize + tagSize
	// MaxBlob is the longest blob in bytes: Decrypt takes no more
	// (AWS: Decrypt, CiphertextBlob).
	MaxBlob = 6144
	// MaxPlaintext is the longest plaintext, in bytes, whose blob Decrypt accepts. Encrypt's own
	// limit of 4,096 bytes is checked elsewhere, because the private key of a data key pair is also
	// encrypted here and is not subject to it.
	MaxPlaintext = MaxBlob - BlobOverhead
)

// ErrCiphertext is the single error for every invalid ciphertext, so that an attacker cannot tell
// the causes apart.
var ErrCiphertext = errors.New("kmsd: the ciphertext is not valid")

// Blob is a well-formed but unauthenticated ciphertext blob. Its IDs can be trusted only after
// Material.Decrypt has succeeded.
type Blob struct {
	raw []byte
	// KeyID is a key ID: a UUID, or "mrk-" and 32 digits.
	KeyID string
	// MaterialID is the first half of the KeyMaterialId: 32 hexadecimal digits.
	MaterialID string
}

// ParseBlob reads a blob's header. The result refers to b, which must not change
// while it is used. It returns ErrCiphertext unless b has a known version and
// algorithm, a key id in one of its forms and BlobOverhead to MaxBlob bytes.
func ParseBlob(b []byte) (Blob, error) {
	if len(b) < BlobOverhead || len(b) > MaxBlob {
		return Blob{}, ErrCiphertext
	}
	if b[0] != blobVersion && b[0] != builtInVersion || b[1] != blobAlgorithm && b[1] != doubleAlgorithm {
		return Blob{}, ErrCiphertext
	}
	keyID, ok := formatKeyID(b[keyIDAt:materialIDAt])
	if !ok {
		return Blob{}, ErrCiphertext
	}
	return Blob{raw: b, KeyID: keyID, MaterialID: hex.EncodeToString(b[materialIDAt:saltAt])}, nil
}

// Size is the length of the whole ciphertext, in bytes.
func (b *Blob) Size() int { return len(b.raw) }

// BuiltIn reports whether the blob claims to come from Material.EncryptBuiltIn. It decrypts only if
// the claim is true.
func (b *Blob) BuiltIn() bool { return len(b.raw) > 0 && b.raw[0] == builtInVersion }

// appendKeyID appends the blob's form of a key id: its kind, then 16 bytes.
func appendKeyID(dst []byte, keyID string) ([]byte, error) {
	if !awstypes.ValidKeyID(keyID) {
		return nil, errors.New("kmsd: not a key id: " + keyID)
	}
	if len(keyID) == len("mrk-")+2*keyIDSize && keyID[:4] == "mrk-" {
		return hex.AppendDecode(append(dst, keyIDMRK), []byte(keyID[4:]))
	}
	digits := keyID[:8] + keyID[9:13] + keyID[14:18] + keyID[19:23] + keyID[24:]
	return hex.AppendDecode(append(dst, keyIDUUID), []byte(digits))
}

// formatKeyID reverses appendKeyID.
func formatKeyID(b []byte) (string, bool) {
	var digits [2 * keyIDSize]byte
	hex.Encode(digits[:], b[1:])
	switch b[0] {
	case keyIDMRK:
		return "mrk-" + string(digits[:]), true
	case keyIDUUID:
		out := make([]byte, 0, 36)
		for i, part := range [][]byte{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]} {
			if i > 0 {
				out = append(out, '-')
			}
			out = append(out, part...)
		}
		return string(out), true
	}
	return "", false
}
