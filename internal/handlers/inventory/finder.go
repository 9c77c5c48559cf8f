package inventory

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// A finder looks for a lowercase text, ignoring case. It reuses one buffer, because
// strings.ToLower would allocate a copy of almost every description.
type finder struct {
	text, lowered []byte
}

func newFinder(text string) *finder { return &finder{text: []byte(text)} }

func (f *finder) in(s string) bool {
	f.lowered = appendLower(f.lowered[:0], s)
	return bytes.Contains(f.lowered, f.text)
}

func appendLower(b []byte, s string) []byte {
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
