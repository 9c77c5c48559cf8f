package keycmd

import (
	"bufio"
	"crypto"
	"crypto/fips140"
	_ "crypto/md5" // only to name it in a refusal
	"crypto/rsa"
	_ "crypto/sha1" // likewise
	"crypto/x509"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

var (
	kmsHashes   = []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512}
	otherHashes = []crypto.Hash{crypto.SHA224, crypto.SHA512_224, crypto.SHA512_256, crypto.SHA3_224, crypto.SHA3_256, crypto.SHA3_384, crypto.SHA3_512}
	weakHashes  = []crypto.Hash{crypto.SHA1, crypto.MD5}
)

const signAgain = "\nSign it again: kmsd sign --key KEY -o NEWFILE FILE"

// errUnhashed refuses a signature that treats the file as a digest. Anyone can make up a digest with a matching ECDSA
// signature.
var errUnhashed = errors.New("the signature treats the file as a digest: if it is one, name the file that was hashed" + signAgain)

// verifyDigests checks RSA and ECDSA. It computes the less common digests only if it must, and if it can
// read the file again.
func (v *verifier) verifyDigests(file io.Reader) (awstypes.SigningAlgorithm, error) {
	rewind := rewinder(file)
	if rewind == nil {
		algorithm, err := v.tryHashes(file, kmsHashes)
		if errors.Is(err, errMismatch) {
			err = fmt.Errorf("%w for this input and key with SHA-256, SHA-384 or SHA-512: to try other digests, name a regular file", errInvalidSignature)
		}
		return algorithm, err
	}
	for _, hashes := range [][]crypto.Hash{{digests[v.algorithm()]}, kmsHashes, slices.Concat(otherHashes, weakHashes)} {
		if algorithm, err := v.tryHashes(file, hashes); !errors.Is(err, errMismatch) {
			return algorithm, err
		}
		if err := rewind(); err != nil {
			return "", err
		}
	}
	return "", fmt.Errorf("%w. kmsd has tried all SHA-2 and SHA-3 digests. It cannot check others, such as RIPEMD-160, "+
		"or RSA-PSS with a different digest for MGF1: use openssl dgst -verify with the signer's options", errMismatch)
}

// rewinder returns a function that goes back to the file's current position, or nil for a pipe.
func rewinder(file io.Reader) func() error {
	seeker, ok := file.(io.Seeker)
	if !ok {
		return nil
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return func() error {
		_, err := seeker.Seek(start, io.SeekStart)
		return err
	}
}

func (v *verifier) tryHashes(file io.Reader, hashes []crypto.Hash) (awstypes.SigningAlgorithm, error) {
	states := map[crypto.Hash]hash.Hash{}
	var writers []io.Writer
	for _, h := range hashes {
		if !fips140.Enforced() || !slices.Contains(weakHashes, h) {
			states[h] = h.New()
			writers = append(writers, states[h])
		}
	}
	buffered := bufio.NewReader(file)
	head, err := buffered.Peek(maxRawMessage)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	head = slices.Clone(head)
	if _, err := io.Copy(io.MultiWriter(writers...), buffered); err != nil {
		return "", err
	}
	for h, state := range states {
		switch scheme := v.schemeOf(h, state.Sum(nil)); {
		case scheme != "" && slices.Contains(weakHashes, h):
			return "", fmt.Errorf("the signature matches, but uses %s, with which two files can have the same signature"+signAgain, h)
		case scheme != "":
			return awstypes.SigningAlgorithm(scheme + "_" + strings.NewReplacer("-", "_", "/", "_").Replace(h.String())), nil
		case v.schemeOf(h, head) != "":
			return "", errUnhashed
		}
	}
	return "", errMismatch
}

// schemeOf names the scheme by which the signature covers the digest, or returns "". Unlike KMS, OpenSSL
// combines any curve with any hash, and gives PSS the longest salt.
func (v *verifier) schemeOf(h crypto.Hash, digest []byte) string {
	parsed, _ := x509.ParsePKIXPublicKey(v.PublicKey) // it fails for secp256k1
	key, isRSA := parsed.(*rsa.PublicKey)
	switch {
	case !isRSA:
		// ECDSA takes the digest's leftmost bits as a number (FIPS 186-5 §6.4.2).
		fitted := make([]byte, digests[v.algorithm()].Size())
		copy(fitted[max(0, len(fitted)-len(digest)):], digest)
		if v.accepts(message{v.algorithm(), awstypes.MessageDigest, fitted}) {
			return "ECDSA"
		}
	case rsa.VerifyPKCS1v15(key, h, digest, v.signature) == nil:
		return "RSASSA_PKCS1_V1_5"
	case rsa.VerifyPSS(key, h, digest, v.signature, nil) == nil:
		return "RSASSA_PSS"
	case !fips140.Enforced() && rsa.VerifyPKCS1v15(key, 0, digest, v.signature) == nil:
		return "RSA_PKCS1_WITHOUT_DIGEST_INFO" // openssl pkeyutl's default
	}
	return ""
}
