// Package textfile decodes user-written text files in the encodings that editors and shells
// produce, and reports positions in them. Callers open the files and limit their sizes.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// bom is the byte-order mark.
const bom = "\ufeff"

// Text returns a file's text, or says why it is neither UTF-8 nor UTF-16 with a byte-order mark. Its errors quote nothing.
func Text(data []byte) (string, error) {
	if err := CheckEncoding(data); err != nil {
		return "", err
	}
	text := Decode(data)
	if at := strings.IndexRune(text, utf8.RuneError); at >= 0 && !utf8.Valid(data) {
		line, column := Position(text, at)
		return "", fmt.Errorf("line %d, column %d: this is not valid UTF-8: save the file as UTF-8", line, column)
	}
	return text, nil
}

// Decode returns a file's text without its byte-order mark, by which it recognizes UTF-16. Anything else is
// returned as it is, so it is for formats that tolerate invalid UTF-8, such as in comments. Passphrases and PINs
// are for package secretfile.
func Decode(data []byte) string {
	text, _, _ := transform.String(xunicode.BOMOverride(transform.Nop), string(data)) // replaces what it cannot decode
	return text
}

// NewReader is Decode for a text that may be too large for memory.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, xunicode.BOMOverride(transform.Nop))
}

// errUnmarked is the error of CheckEncoding.
var errUnmarked = errors.New("it is UTF-16 without a byte-order mark: save it as UTF-8")

// CheckEncoding refuses UTF-16 without a byte-order mark, which Decode leaves as it is. The zero bytes of
// its ASCII characters distinguish it from other text, and from keys and ciphertexts.
func CheckEncoding(data []byte) error {
	startsWithASCII := len(data) > 1 && (data[0] == 0) != (data[1] == 0)
	if startsWithASCII && bytes.Count(data, []byte{0}) > len(data)/4 {
		return errUnmarked
	}
	return nil
}

// Position returns the 1-based line and column, in characters, of a byte offset. An offset beyond
// the text refers to its end.
func Position(text string, offset int) (line, column int) {
	before := text[:min(offset, len(text))]
	start := strings.LastIndexByte(before, '\n') + 1
	return strings.Count(before, "\n") + 1, utf8.RuneCountInString(before[start:]) + 1
}

// Unexpected says that the character at an offset, or the end of the text, is out of place, unless the
// cause is the encoding.
func Unexpected(text string, offset int) string {
	if offset >= len(text) {
		return "unexpected end of file"
	}
	if err := CheckEncoding([]byte(text)); err != nil {
		return err.Error()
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
