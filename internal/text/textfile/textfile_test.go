package textfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

func TestDecode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, data, want string }{
		{"plain", "a: é\r\n", "a: é\r\n"},
		{"empty", "", ""},
		{"one byte", "a", "a"},
		{"UTF-8 with a mark", "\xef\xbb\xbfa", "a"},
		{"UTF-16, little end first", "\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde", "aé😀"},
		{"UTF-16, big end first", "\xfe\xff\x00a\x00\xe9", "aé"},
		{"UTF-16 without a mark", "{\x00}\x00", "{\x00}\x00"},
		{"UTF-16 that is cut off", "\xff\xfea\x00b", "a\ufffd"},
		{"only a mark", "\xff\xfe", ""},
		{"Latin-1", "\xe9t\xe9", "\xe9t\xe9"},
	} {
		if got := textfile.Decode([]byte(tt.data)); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestUnmarkedUTF16IsNamed(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"{\x00}\x00", "\x00{\x00}", "#\x00\xe5\x65\n\x00a\x00"} {
		data := []byte(text)
		for _, got := range []any{textfile.CheckEncoding(data), textfile.WhyNoPEM(data), textfile.Unexpected(text, 1)} {
			if !strings.Contains(fmt.Sprint(got), "UTF-16 without a byte-order mark") {
				t.Errorf("%q: got %v", text, got)
			}
		}
	}
	for _, text := range []string{"", "a", "{}", "\xff\xfe{\x00}\x00", "\xfe\xff\x00{", "\x00\x00\x00\x00", "\x01\x00a binary key"} {
		if err := textfile.CheckEncoding([]byte(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestPosition(t *testing.T) {
	t.Parallel()
	const text = "é1\r\nab\n"
	for _, tt := range []struct{ offset, line, column int }{{0, 1, 1}, {2, 1, 2}, {5, 2, 1}, {6, 2, 2}, {8, 3, 1}, {99, 3, 1}} {
		if line, column := textfile.Position(text, tt.offset); line != tt.line || column != tt.column {
			t.Errorf("offset %d: got %d:%d, want %d:%d", tt.offset, line, column, tt.line, tt.column)
		}
	}
}

func TestName(t *testing.T) {
	t.Parallel()
	for char, want := range map[rune]string{
		'}': "'}'", 'é': "'é'", '\u00a0': "a no-break space (U+00A0)", '“': "a curly quotation mark (U+201C)", '\n': "the end of the line",
		'\ufffd': "a byte that is not valid UTF-8", 0: "the character U+0000", '\u2003': "the character U+2003",
	} {
		if got := textfile.Name(char); got != want {
			t.Errorf("%U: got %q, want %q", char, got, want)
		}
	}
}
