// Package pagetoken encodes the NextToken of a list: a position, bound to the query that it continues.
//
// Trust: tokens are neither secret nor authenticated. The binding only detects mistakes. A client can
// forge any position, so a position must never select what its query would not.
package pagetoken

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
)

const checkSize = 8

// A Query is the hash of the parameters that all pages of a list have in common.
type Query [sha256.Size]byte

// For returns the query with the given parameters, which must be encodable as JSON.
func For(parameters ...any) Query {
	encoded, err := json.Marshal(parameters)
	if err != nil {
		panic("kmsd: encoding a list's parameters: " + err.Error())
	}
	return sha256.Sum256(encoded)
}

// Token returns the token that continues the query at a position.
func (q Query) Token(position string) *string {
	return new(base64.RawURLEncoding.EncodeToString(append(q.check([]byte(position)), position...)))
}

// Position returns the position in a token, or "" if the token is nil or empty. ok is false if the
// token is damaged or belongs to another query.
func (q Query) Position(token *string) (position string, ok bool) {
	if token == nil || *token == "" {
		return "", true
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(*token)
	if err != nil || len(b) < checkSize || !bytes.Equal(b[:checkSize], q.check(b[checkSize:])) {
		return "", false
	}
	return string(b[checkSize:]), true
}

func (q Query) check(position []byte) []byte {
	sum := sha256.Sum256(append(q[:], position...))
	return sum[:checkSize]
}
