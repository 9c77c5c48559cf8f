package keycmd

import (
	"bytes"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/keyfile"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxEd25519File limits the memory for Ed25519, which cannot be verified from a digest.
const maxEd25519File = 256 << 20

var (
	errInvalidSignature = errors.New("the signature is not valid")
	errMismatch         = fmt.Errorf("%w for this file and key: it belongs to other contents or another key, or uses another algorithm", errInvalidSignature)
)

// A verifier checks one signature. Signatures do not say which algorithm made them, so it tries each.
type verifier struct {
	publicKey
	parsed    *kmscrypto.PublicKey
	signature []byte
}

func newVerifier(key publicKey, signatureFile []byte) (*verifier, error) {
	parsed, err := kmscrypto.ParsePublicKey(key.KeySpec, key.PublicKey)
	if err != nil {
		return nil, err
	}
	signature, err := keyfile.Signature(signatureFile, key.KeySpec)
	return &verifier{key, parsed, signature}, err
}

// verify returns the algorithm with which the file was signed.
func (v *verifier) verify(file io.Reader) (awstypes.SigningAlgorithm, error) {
	switch v.algorithm() {
	case awstypes.Ed25519SHA512:
		return v.verifyEd25519(file)
	case awstypes.MLDSAShake256:
		m, err := v.messageOf(file)
		if err == nil && !v.accepts(m) {
			err = errMismatch
		}
		return m.algorithm, err
	}
	return v.verifyDigests(file)
}

func (v *verifier) accepts(m message) bool {
	return v.parsed.Verify(m.algorithm, m.kind, m.data, v.signature) == nil
}

func (v *verifier) verifyEd25519(file io.Reader) (awstypes.SigningAlgorithm, error) {
	data, err := io.ReadAll(io.LimitReader(file, maxEd25519File+1))
	if err != nil {
		return "", err
	}
	complete := len(data) <= maxEd25519File
	if complete && v.accepts(message{awstypes.Ed25519SHA512, awstypes.MessageRaw, data}) {
		return awstypes.Ed25519SHA512, nil
	}
	digest := sha512.New()
	if _, err := io.Copy(digest, io.MultiReader(bytes.NewReader(data), file)); err != nil {
		return "", err
	}
	switch {
	case v.accepts(message{awstypes.Ed25519PHSHA512, awstypes.MessageDigest, digest.Sum(nil)}):
		return awstypes.Ed25519PHSHA512, nil
	case v.accepts(message{awstypes.Ed25519PHSHA512, awstypes.MessageDigest, data}):
		return "", errUnhashed
	case !complete:
		return "", errors.New("kmsd checks Ed25519 signatures only for files of up to 256 MiB")
	}
	return "", errMismatch
}
