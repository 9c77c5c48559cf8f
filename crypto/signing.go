package crypto

import (
	stdcrypto "crypto"
	"crypto/sha256"
	"crypto/sha512"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// externalMuSize is the size in bytes of μ (FIPS 204, algorithm 7, line 6).
const externalMuSize = 64

// signing describes how an algorithm turns a message into the input of the signature.
type signing struct {
	hash stdcrypto.Hash // applied to a RAW message to get a DIGEST; 0 for no hashing
	pss  bool           // RSA: PSS rather than PKCS #1 v1.5
	// digestOnly is Ed25519ph, as AWS has it: the DIGEST is the message M of RFC 8032
	// §5.1, which PH hashes again.
	digestOnly bool
	externalMu bool // takes EXTERNAL_MU
}

var signings = map[awstypes.SigningAlgorithm]signing{
	awstypes.RSASSAPKCS1SHA256: {hash: stdcrypto.SHA256},
	awstypes.RSASSAPKCS1SHA384: {hash: stdcrypto.SHA384},
	awstypes.RSASSAPKCS1SHA512: {hash: stdcrypto.SHA512},
	awstypes.RSASSAPSSSHA256:   {hash: stdcrypto.SHA256, pss: true},
	awstypes.RSASSAPSSSHA384:   {hash: stdcrypto.SHA384, pss: true},
	awstypes.RSASSAPSSSHA512:   {hash: stdcrypto.SHA512, pss: true},
	awstypes.ECDSASHA256:       {hash: stdcrypto.SHA256},
	awstypes.ECDSASHA384:       {hash: stdcrypto.SHA384},
	awstypes.ECDSASHA512:       {hash: stdcrypto.SHA512},
	awstypes.Ed25519SHA512:     {},
	awstypes.Ed25519PHSHA512:   {hash: stdcrypto.SHA512, digestOnly: true},
	awstypes.MLDSAShake256:     {externalMu: true},
}

// signingInput is a message prepared for signing: its digest, the message itself, or μ.
type signingInput struct {
	signing
	bytes []byte
	mu    bool // bytes are μ
}

// prepareSigning checks the message's type and length and hashes what has to be hashed.
// It returns ErrMessageType and ErrMessageLength (AWS: Sign, MessageType).
func prepareSigning(alg awstypes.SigningAlgorithm, messageType awstypes.MessageType, message []byte) (signingInput, error) {
	s := signings[alg]
	switch {
	case messageType == awstypes.MessageRaw && !s.digestOnly:
		if s.hash == 0 {
			return signingInput{signing: s, bytes: message}, nil
		}
		return signingInput{signing: s, bytes: digest(s.hash, message)}, nil
	case messageType == awstypes.MessageDigest && s.hash != 0:
		if len(message) != s.hash.Size() {
			return signingInput{}, ErrMessageLength
		}
		if s.digestOnly {
			message = digest(s.hash, message)
		}
		return signingInput{signing: s, bytes: message}, nil
	case messageType == awstypes.MessageExternalMu && s.externalMu:
		if len(message) != externalMuSize {
			return signingInput{}, ErrMessageLength
		}
		return signingInput{signing: s, bytes: message, mu: true}, nil
	}
	return signingInput{}, ErrMessageType
}

func digest(hash stdcrypto.Hash, message []byte) []byte {
	switch hash {
	case stdcrypto.SHA256:
		sum := sha256.Sum256(message)
		return sum[:]
	case stdcrypto.SHA384:
		sum := sha512.Sum384(message)
		return sum[:]
	case stdcrypto.SHA512:
		sum := sha512.Sum512(message)
		return sum[:]
	}
	panic("kmsd: no signing algorithm has the hash " + hash.String())
}
