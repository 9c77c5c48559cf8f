package jsonobject

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"strings"
)

// A Part is a member of an object, or an element of an array.
type Part struct {
	Name  string // unquoted; empty in an array
	Value string // JSON text
	// At is the offset of the name, or of the value in an array. ValueAt is that of the value.
	At, ValueAt int
}

// End returns the offset after the value.
func (p Part) End() int { return p.ValueAt + len(p.Value) }

// Parts yields the members of an object or the elements of an array, and nothing for other values. Like
// encoding/json, it allows duplicate names and invalid UTF-8. It stops silently at a syntax error, so
// the caller must validate the text.
func Parts(text string) iter.Seq[Part] {
	return func(yield func(Part) bool) {
		d := jsontext.NewDecoder(bytes.NewBufferString(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		kind := d.PeekKind()
		if kind != '{' && kind != '[' {
			return
		}
		_, _ = d.ReadToken() // the bracket that PeekKind has seen
		for {
			p, ok := readPart(d, text, kind == '{')
			if !ok || !yield(p) {
				return
			}
		}
	}
}

// readPart reports false at the closing bracket.
func readPart(d *jsontext.Decoder, text string, named bool) (p Part, ok bool) {
	p.At = len(text) - len(strings.TrimLeft(text[d.InputOffset():], ", \t\r\n"))
	if named {
		name, err := d.ReadToken()
		if err != nil || name.Kind() != '"' {
			return p, false
		}
		p.Name = name.String()
	}
	value, err := d.ReadValue()
	end := int(d.InputOffset())
	p.ValueAt = end - len(value)
	p.Value = text[p.ValueAt:end]
	return p, err == nil
}
