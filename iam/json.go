package iam

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxDepth bounds the nesting of a policy document; the deepest legal one,
// {Statement:[{Condition:{op:{key:[…]}}}]}, has six levels.
const maxDepth = 8

func malformed(text string) error {
	return &awstypes.Error{Code: awstypes.CodeMalformedPolicy, Message: text}
}

var (
	errSyntax = malformed("Syntax errors in policy.")
	errJSON   = malformed("Policy contains invalid json")
	// errTrustJSON is IAM's error for a trust policy that is not JSON.
	errTrustJSON = malformed("This policy contains invalid Json")
)

// notJSON returns the error for a policy that is not JSON. Each kind of policy has its own message
// (aws/aws-cli#3501 for user policies, AWSCookbook/Security#2 for trust policies).
func notJSON(kind Kind) error {
	switch kind {
	case IdentityPolicy:
		return errSyntax
	case TrustPolicy:
		return errTrustJSON
	}
	return errJSON
}

// object is a JSON object in the order of its text.
type object []member

type member struct {
	name  string
	value any
}

// text is a JSON string with the offsets of its literal, including the quotes.
type text struct {
	value    string
	from, to int
}

// decodeJSON reads one value: an object, []any, text, json.Number, bool or nil. It rejects duplicate
// names, because JSON parsers disagree about which value counts. Stored policies may have invalid UTF-8
// or half a surrogate pair, which become U+FFFD.
func decodeJSON(source string) (any, error) {
	d := decoder{jsontext.NewDecoder(bytes.NewBufferString(source), jsontext.AllowInvalidUTF8(true)), source}
	if value, err := d.value(); err == nil {
		if _, err := d.ReadToken(); err == io.EOF {
			return value, nil
		}
	}
	if json.Valid([]byte(source)) { // a duplicate name, or too many levels
		return nil, errSyntax
	}
	return nil, errJSON
}

type decoder struct {
	*jsontext.Decoder
	source string
}

func (d decoder) value() (any, error) {
	if d.StackDepth() > maxDepth {
		return nil, errSyntax
	}
	before := int(d.InputOffset())
	token, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '{':
		return d.object()
	case '[':
		return d.array()
	case '"':
		from := before + strings.IndexByte(d.source[before:], '"')
		return text{token.String(), from, int(d.InputOffset())}, nil
	case '0':
		return json.Number(token.String()), nil
	case 't', 'f':
		return token.Bool(), nil
	}
	return nil, nil
}

func (d decoder) object() (any, error) {
	var o object
	for {
		token, err := d.ReadToken()
		if err != nil || token.Kind() == '}' {
			return o, err
		}
		name := token.String()
		value, err := d.value()
		if err != nil {
			return nil, err
		}
		o = append(o, member{name, value})
	}
}

func (d decoder) array() (any, error) {
	list := []any{}
	for d.PeekKind() != ']' {
		value, err := d.value()
		if err != nil {
			return nil, err
		}
		list = append(list, value)
	}
	_, err := d.ReadToken()
	return list, err
}
