// Package textfile decodes user-written text files in the encodings that editors and shells
// produce, and reports positions in them. Callers open the files and limit their sizes.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// bom is the byte-order mark.
const bom = "\ufeff"

// Decode returns a file's text without its byte-order mark. UTF-16 is detected by the mark, or by a
// zero byte in the first character, since text never contains NUL (PowerShell:
// "about_Character_Encoding"). Anything else is treated as UTF-8 and may be invalid.
func Decode(data []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}), len(data) > 1 && data[0] != 0 && data[1] == 0:
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}), len(data) > 1 && data[0] == 0 && data[1] != 0:
		order = binary.BigEndian
	default:
		return strings.TrimPrefix(string(data), bom)
	}
	units := make([]uint16, len(data)/2, len(data)/2+1)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	if len(data)%2 != 0 { // cut off within a character
		units = append(units, unicode.ReplacementChar)
	}
	return strings.TrimPrefix(string(utf16.Decode(units)), bom)
}

// Position returns the 1-based line and column, in characters, of a byte offset. An offset beyond
// the text refers to its end.
func Position(text string, offset int) (line, column int) {
	before := text[:min(offset, len(text))]
	start := strings.LastIndexByte(before, '\n') + 1
	return strings.Count(before, "\n") + 1, utf8.RuneCountInString(before[start:]) + 1
}

// Unexpected says that the character at an offset, or the end of the text, is out of place.
func Unexpected(text string, offset int) string {
	if offset >= len(text) {
		return "unexpected end of file"
	}
	char, _ := utf8.DecodeRuneInString(text[offset:])
	return Name(char) + " is not allowed here"
}

// names describes the characters that are invisible or look like others.
var names = map[rune]string{
	'\u00a0': "a no-break space", '\u202f': "a narrow no-break space", '\u200b': "a zero-width space", '\ufeff': "a byte-order mark",
	'\u201c': "a curly quotation mark", '\u201d': "a curly quotation mark", '\u201e': "a curly quotation mark",
	'\u2018': "a curly apostrophe", '\u2019': "a curly apostrophe", '\u2013': "a typographic dash", '\u2014': "a typographic dash",
	'\t': "a tab", '\n': "the end of the line", '\r': "the end of the line", ' ': "a space",
}

// Name describes a character for messages. A visible character is quoted, and a lookalike is named
// with its code point.
func Name(r rune) string {
	name, known := names[r]
	switch {
	case known && r < utf8.RuneSelf:
		return name
	case known:
		return fmt.Sprintf("%s (%U)", name, r)
	case r == utf8.RuneError:
		return "a byte that is not valid UTF-8"
	case unicode.IsGraphic(r) && !unicode.IsSpace(r):
		return "'" + string(r) + "'"
	}
	return fmt.Sprintf("the character %U", r)
}
