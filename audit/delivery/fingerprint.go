package delivery

import (
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
)

// errNoRSA is returned for a public key that is not an RSA key, and so cannot verify digests.
var errNoRSA = errors.New("it is not the public key of an RSA key")

// PublicKey parses a public key (SubjectPublicKeyInfo, DER) and returns the fingerprint by which
// digests name it.
func PublicKey(spki []byte) (key *rsa.PublicKey, fingerprint string, err error) {
	parsed, err := x509.ParsePKIXPublicKey(spki)
	key, ok := parsed.(*rsa.PublicKey)
	if err != nil || !ok {
		return nil, "", errNoRSA
	}
	sum := sha256.Sum256(x509.MarshalPKCS1PublicKey(key))
	return key, hex.EncodeToString(sum[:16]), nil // the same length as CloudTrail's
}
