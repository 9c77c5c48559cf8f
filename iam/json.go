package iam

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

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

// decodeJSON reads one value: an object, []any, text, json.Number, bool or nil. A policy of legal
// size can have thousands of strings, and encoding/json's tokenizer makes eight allocations for
// each. So that package only validates the source, and the decoder then assumes valid JSON.
func decodeJSON(source string) (any, error) {
	if !json.Valid([]byte(source)) {
		return nil, errJSON
	}
	d := decoder{source: source}
	return d.value(0)
}

// A decoder reads JSON that is known to be valid.
type decoder struct {
	source string
	at     int // the first byte that is not read
}

// next skips white space and separators, and returns the byte that follows.
func (d *decoder) next() byte {
	for {
		switch c := d.source[d.at]; c {
		case ' ', '\t', '\r', '\n', ',', ':':
			d.at++
		default:
			return c
		}
	}
}

func (d *decoder) value(depth int) (any, error) {
	if depth > maxDepth {
		return nil, errSyntax
	}
	switch c := d.next(); c {
	case '{':
		return d.object(depth)
	case '[':
		return d.array(depth)
	case '"':
		from := d.at
		value, err := d.text()
		return text{value, from, d.at}, err
	case 't', 'f', 'n':
		return d.word(c), nil
	}
	from := d.at
	for d.at < len(d.source) && strings.IndexByte("+-.0123456789Ee", d.source[d.at]) >= 0 {
		d.at++
	}
	return json.Number(strings.Clone(d.source[from:d.at])), nil
}

// word reads true, false or null, whose first byte is c.
func (d *decoder) word(c byte) any {
	switch c {
	case 't':
		d.at += len("true")
		return true
	case 'f':
		d.at += len("false")
		return false
	}
	d.at += len("null")
	return nil
}

// text reads a string. The result does not keep the source in memory.
func (d *decoder) text() (string, error) {
	from, plain := d.at, true
	d.at++ // the opening quote
	for ; d.source[d.at] != '"'; d.at++ {
		switch c := d.source[d.at]; {
		case c == '\\':
			plain = false
			d.at++
		case c >= utf8.RuneSelf:
			plain = false // may be invalid UTF-8
		}
	}
	d.at++
	if plain {
		return strings.Clone(d.source[from+1 : d.at-1]), nil
	}
	var value string
	if err := json.Unmarshal([]byte(d.source[from:d.at]), &value); err != nil {
		return "", errJSON
	}
	return value, nil
}

// object rejects duplicate names, because JSON parsers disagree about which value counts.
func (d *decoder) object(depth int) (any, error) {
	var o object
	seen := map[string]bool{}
	d.at++
	for d.next() != '}' {
		name, err := d.text()
		if err != nil {
			return nil, err
		}
		if seen[name] {
			return nil, errSyntax
		}
		seen[name] = true
		value, err := d.value(depth + 1)
		if err != nil {
			return nil, err
		}
		o = append(o, member{name, value})
	}
	d.at++
	return o, nil
}

func (d *decoder) array(depth int) (any, error) {
	list := []any{}
	d.at++
	for d.next() != ']' {
		value, err := d.value(depth + 1)
		if err != nil {
			return nil, err
		}
		list = append(list, value)
	}
	d.at++
	return list, nil
}
