package inventory

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// A Finder looks for a lowercase text, ignoring case. It reuses one buffer, because
// strings.ToLower would allocate a copy of almost every description.
type Finder struct {
	text, lowered []byte
}

// NewFinder returns a Finder for a text, which must be lowercase.
func NewFinder(text string) *Finder { return &Finder{text: []byte(text)} }

// In reports whether s contains the text.
func (f *Finder) In(s string) bool {
	f.lowered = AppendLower(f.lowered[:0], s)
	return bytes.Contains(f.lowered, f.text)
}

// AppendLower appends strings.ToLower(s) to b.
func AppendLower(b []byte, s string) []byte {
	for _, r := range s {
		switch {
		case r >= utf8.RuneSelf:
			b = utf8.AppendRune(b, unicode.ToLower(r))
		case 'A' <= r && r <= 'Z':
			b = append(b, byte(r)+'a'-'A')
		default:
			b = append(b, byte(r))
		}
	}
	return b
}
