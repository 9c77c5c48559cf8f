// Package testtext writes the input files of tests and collects their output. It is not part of the product.
package testtext

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// Encodings returns text in the encodings and line endings that editors and shells produce, keyed by a
// description of each variant.
func Encodings(text string) map[string][]byte {
	little, big := []byte{0xff, 0xfe}, []byte{0xfe, 0xff}
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	for _, unit := range utf16.Encode([]rune(crlf)) {
		little = append(little, byte(unit), byte(unit>>8))
		big = append(big, byte(unit>>8), byte(unit))
	}
	return map[string][]byte{
		"nothing": []byte(text), "CRLF": []byte(crlf), "a byte-order mark": []byte("\ufeff" + crlf),
		"UTF-16, little end first": little, "UTF-16, big end first": big,
	}
}

// WriteBytes writes a temporary file and returns its path.
func WriteBytes(t *testing.T, data []byte) string { return write(t, "file", data) }

// WriteFile writes a temporary kmsd.yaml and returns its path.
func WriteFile(t *testing.T, text string) string { return write(t, "kmsd.yaml", []byte(text)) }

func write(t *testing.T, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
