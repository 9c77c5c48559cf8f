package webidentity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// Longer keys are slow to verify with, and shorter ones are weak (RFC 7518, section 3.3).
const minRSABits, maxRSABits = 2048, 8192

// errEncryptionKey is returned for a key that is not meant for signatures.
var errEncryptionKey = errors.New("it is an encryption key")

// keyMembers are the members that make up a public key, by key type (RFC 7518, section 6; RFC 8037).
var keyMembers = map[string][]string{"RSA": {"n", "e"}, "EC": {"crv", "x", "y"}, "OKP": {"crv", "x"}}

// toBase64URL repairs numbers that a provider has encoded with padding or in the standard alphabet.
var toBase64URL = strings.NewReplacer("=", "", "+", "-", "/", "_")

// parseKey reads a public key for signatures. With an error it returns only the key's id, if any.
func parseKey(text []byte) (jose.JSONWebKey, error) {
	if len(text) > maxEntry {
		return jose.JSONWebKey{}, fmt.Errorf("it is longer than %d bytes", maxEntry)
	}
	var members map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // else a number out of range in an unused member is an error
	if decoder.Decode(&members) != nil {
		return jose.JSONWebKey{}, errors.New("it is not a JSON object")
	}
	for _, name := range []string{"kid", "alg", "use"} {
		if _, ok := members[name].(string); !ok && members[name] != nil {
			return jose.JSONWebKey{}, fmt.Errorf("%q is not a string", name)
		}
	}
	var key jose.JSONWebKey
	key.KeyID, _ = members["kid"].(string)
	key.Algorithm, _ = members["alg"].(string)
	switch use, _ := members["use"].(string); {
	case use == "enc", encrypts(key.Algorithm):
		return key, errEncryptionKey
	case use != "" && use != "sig":
		return key, errors.New(`"use" is not "sig"`)
	case members["d"] != nil || members["k"] != nil || members["priv"] != nil:
		return key, errors.New("it is a private key")
	}
	var err error
	key.Key, err = publicKey(members)
	return key, err
}

// encrypts reports whether a key's "alg" is one for encryption (RFC 7518, section 4.1).
func encrypts(algorithm string) bool {
	return algorithm == "RSA1_5" || strings.HasPrefix(algorithm, "RSA-OAEP") || strings.HasPrefix(algorithm, "ECDH-")
}

// publicKey passes only the members of the key itself to go-jose, which would refuse the key for a flaw
// in one that kmsd does not use, such as x5t or x5c.
func publicKey(members map[string]any) (any, error) {
	kind, _ := members["kty"].(string)
	if keyMembers[kind] == nil {
		return nil, errors.New(`"kty" is not "RSA", "EC" or "OKP"`)
	}
	own := map[string]string{"kty": kind}
	for _, name := range keyMembers[kind] {
		value, _ := members[name].(string)
		if value == "" {
			return nil, fmt.Errorf("%q is missing or not a string", name)
		}
		own[name] = toBase64URL.Replace(value) // the names of curves have none of these characters
	}
	text, _ := json.Marshal(own) // marshaling strings cannot fail
	var parsed jose.JSONWebKey
	if err := parsed.UnmarshalJSON(text); err != nil {
		return nil, err
	}
	switch public := parsed.Key.(type) {
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < minRSABits || bits > maxRSABits {
			return nil, fmt.Errorf("it has %d bits, and RSA keys need %d to %d", bits, minRSABits, maxRSABits)
		}
	case *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		return nil, jose.ErrUnsupportedKeyType
	}
	return parsed.Key, nil
}
