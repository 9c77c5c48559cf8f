// Package pagetoken encodes the NextToken of a list: a position, bound to the query that it continues.
// Tokens cross nodes during an upgrade, so each list keeps its format. New lists use a Query.
//
// Trust: tokens are neither secret nor authenticated. The binding only detects mistakes. A client can
// forge any position, so a position must never select what its query would not.
package pagetoken

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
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
	return q.bind(position).Token(position)
}

// Position returns the position in a token, or "" if the token is nil or empty. ok is false if the
// token is damaged or belongs to another query.
func (q Query) Position(token *string) (position string, ok bool) {
	if token == nil || *token == "" {
		return "", true
	}
	text, ok := Decode(*token)
	if !ok || len(text) < checkSize || Binding(text[:checkSize]) != q.bind(text[checkSize:]) {
		return "", false
	}
	return text[checkSize:], true
}

func (q Query) bind(position string) Binding { return Bind(string(q[:]) + position) }

// A Binding is the beginning of all tokens of a list. Unlike a Query, it does not detect a damaged position.
type Binding string

// Bind returns the binding of the list that a text identifies.
func Bind(list string) Binding {
	sum := sha256.Sum256([]byte(list))
	return Binding(sum[:checkSize])
}

// Token returns the token that continues the list at a position.
func (b Binding) Token(position string) *string { return new(Encode(string(b) + position)) }

// Position returns the position in a token, or "" if the token is nil. ok is false if the token has no
// position or belongs to another list.
func (b Binding) Position(token *string) (position string, ok bool) {
	if token == nil {
		return "", true
	}
	text, ok := Decode(*token)
	if position, bound := strings.CutPrefix(text, string(b)); ok && bound && position != "" {
		return position, true
	}
	return "", false
}

// Encode returns a token that is bound to no list.
func Encode(position string) string { return base64.RawURLEncoding.EncodeToString([]byte(position)) }

// Decode reverses Encode.
func Decode(token string) (position string, ok bool) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	return string(b), err == nil
}

// Marshal returns the token for a position that has several fields, which must be encodable as JSON.
func (q Query) Marshal(position any) string {
	encoded, err := json.Marshal(position)
	if err != nil {
		panic("kmsd: encoding a list's position: " + err.Error())
	}
	return *q.Token(string(encoded))
}

// Unmarshal reverses Marshal, and reports whether the token is valid. Without a token, it changes nothing.
func (q Query) Unmarshal(token *string, position any) bool {
	text, ok := q.Position(token)
	return ok && (text == "" || json.Unmarshal([]byte(text), position) == nil)
}
