package webidentity

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	// maxKeys bounds a provider's keys of each type (AWS IAM: "Create an OpenID Connect (OIDC) identity
	// provider in IAM").
	maxKeys = 100
	// maxKeyBytes limits a provider's cached keys, as JSON without certificates. It is enough for
	// 100 RSA keys of 4,096 bits and 100 EC keys.
	maxKeyBytes = 128 << 10
	// maxEntries bounds the entries of a set that are read, usable or not.
	maxEntries = 1000
	// maxEntry bounds one of them, in bytes. Decoded JSON can take fifty times the memory of its text.
	maxEntry = 64 << 10
	// maxSkipped bounds the skipped keys that one message names.
	maxSkipped = 5
)

// ParseKeys parses a provider's JWKS (RFC 7517: "JWK Set Format") and returns at most 100 keys of
// each type. It skips keys that cannot verify tokens. The text may have a byte order mark or be
// UTF-16. It fails if the text is not a JWKS or has no usable key.
func ParseKeys(text []byte) ([]jose.JSONWebKey, error) {
	keys, skipped, err := parseKeys(textfile.Decode(text))
	if err == nil && len(keys) == 0 {
		err = noUsableKey(skipped)
	}
	return keys, err
}

func noUsableKey(skipped string) error {
	if skipped == "" {
		return errors.New("it has no public key for signatures")
	}
	return errors.New("it has no public key for signatures: " + skipped)
}

// parseKeys reads a decoded key set. A set without a usable key is no error: that is how a provider withdraws all
// of its keys. skipped says which keys were left out and why. It omits encryption keys, which many providers
// publish in the same set.
func parseKeys(text string) (keys []jose.JSONWebKey, skipped string, err error) {
	entries, err := keyEntries(text)
	if err != nil {
		return nil, "", err
	}
	var reasons []string
	budget := keyBudget{counts: map[reflect.Type]int{}}
	for i, raw := range entries[:min(len(entries), maxEntries)] {
		key, err := parseKey(raw)
		if err == nil {
			err = budget.take(key)
		}
		switch {
		case err == nil:
			keys = append(keys, key)
		case !errors.Is(err, errEncryptionKey):
			reasons = append(reasons, fmt.Sprintf("key %d (kid %.64q): %v", i+1, key.KeyID, err))
		}
	}
	if more := len(reasons) - maxSkipped; more > 0 {
		reasons = append(reasons[:maxSkipped], fmt.Sprintf("and %d more", more))
	}
	if len(entries) > maxEntries {
		reasons = append(reasons, fmt.Sprintf("only the first %d entries are read", maxEntries))
	}
	return keys, strings.Join(reasons, "; "), nil
}

// keyEntries returns the elements of "keys", at most one more than maxEntries. JSON without that member, such as an
// error page, is not an empty set.
func keyEntries(text string) ([]json.RawMessage, error) {
	var set struct {
		Keys json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal([]byte(text), &set); err != nil {
		return nil, errors.New("it is not a JSON Web Key Set" + describeSyntax(text))
	}
	var entries [maxEntries + 1]json.RawMessage // an array, so that further elements are skipped
	if json.Unmarshal(set.Keys, &entries) != nil {
		return nil, errors.New(`it is not a JSON Web Key Set: it has no list "keys"`)
	}
	return slices.DeleteFunc(entries[:], func(e json.RawMessage) bool { return e == nil }), nil
}

// keyBudget tracks the number and size of the keys accepted from a set.
type keyBudget struct {
	counts map[reflect.Type]int
	bytes  int
}

// take counts the key, or returns an error that names the limit it would exceed.
func (r *keyBudget) take(key jose.JSONWebKey) error {
	kind := reflect.TypeOf(key.Key)
	text, err := json.Marshal(key)
	switch {
	case err != nil:
		return err
	case r.counts[kind] == maxKeys:
		return fmt.Errorf("only the first %d keys of a type are used", maxKeys)
	case r.bytes+len(text) > maxKeyBytes:
		return fmt.Errorf("only %d bytes of keys are kept", maxKeyBytes)
	}
	r.counts[kind]++
	r.bytes += len(text)
	return nil
}

// describeSyntax continues a message with where and why text is not JSON. It returns "" for JSON.
func describeSyntax(text string) string {
	offset, found := textfile.JSONError(text)
	if !found {
		return ""
	}
	if offset == len(text) {
		return ": it is empty or truncated"
	}
	line, column := textfile.Position(text, offset)
	why := textfile.Unexpected(text, offset)
	if text[offset] == '#' || text[offset] == '/' {
		why = "JSON does not allow comments"
	}
	return fmt.Sprintf(": line %d, column %d: %s", line, column, why)
}

// find returns the key that the token names. A token without a key ID matches only if the provider
// has a single key (OpenID Connect Core, section 10.1). As in AWS, a key's "alg" need not match the
// token's: it only selects among keys with the same ID.
func find(keys []jose.JSONWebKey, t *Token) (found *jose.JSONWebKey) {
	id, algorithm := t.keyID(), t.algorithm()
	if id == "" && len(keys) != 1 {
		return nil
	}
	for i := range keys {
		switch key := &keys[i]; {
		case id != "" && key.KeyID != id, !suits(key, algorithm):
		case key.Algorithm == "" || key.Algorithm == algorithm:
			return key
		case found == nil:
			found = key
		}
	}
	return found
}

// suits reports whether a key's type matches an algorithm. The curve is checked during signature
// verification.
func suits(key *jose.JSONWebKey, algorithm string) bool {
	switch key.Key.(type) {
	case *rsa.PublicKey:
		return strings.HasPrefix(algorithm, "RS") || strings.HasPrefix(algorithm, "PS")
	case *ecdsa.PublicKey:
		return strings.HasPrefix(algorithm, "ES")
	case ed25519.PublicKey:
		return algorithm == string(jose.EdDSA)
	}
	return false
}
