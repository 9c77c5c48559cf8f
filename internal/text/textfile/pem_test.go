package textfile_test

import (
	"bytes"
	"encoding/pem"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

// utf16Of returns text as PowerShell saves it: little-endian, with a byte-order mark.
func utf16Of(text string) []byte {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return out
}

func TestPEM(t *testing.T) {
	t.Parallel()
	want := bytes.Repeat([]byte("kmsd!"), 30)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: want}))
	for name, data := range map[string][]byte{
		"clean":           []byte(text),
		"a mark":          []byte("\ufeff" + text),
		"UTF-16":          utf16Of(text),
		"CRLF":            []byte(strings.ReplaceAll(text, "\n", "\r\n")),
		"UTF-16 and CRLF": utf16Of(strings.ReplaceAll(text, "\n", "\r\n")),
		"indented":        []byte("\t  " + strings.ReplaceAll(text, "\n", "\n\t  ")),
		"no-break spaces": []byte("\u00a0" + strings.ReplaceAll(text, "\n", "\u00a0\n")),
		"no last newline": []byte(strings.TrimSpace(text)),
	} {
		if block, _ := pem.Decode(textfile.PEM(data)); block == nil || !bytes.Equal(block.Bytes, want) {
			t.Errorf("%s: got %v", name, block)
		}
		if err := textfile.WhyNoPEM(data); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWhyNoPEM(t *testing.T) {
	t.Parallel()
	const head, tail = "-----BEGIN PRIVATE KEY-----\n", "-----END PRIVATE KEY-----\n"
	for _, tt := range []struct{ data, want string }{
		{"\x30\x82\x01\x00\x02\x01\x00", "binary"},
		{"-----BEGIN ENCRYPTED PRIVATE KEY-----\nc2VjcmV0\n-----END ENCRYPTED PRIVATE KEY-----\n", "openssl pkey"},
		{"-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nc2VjcmV0\n-----END RSA PRIVATE KEY-----\n", "openssl pkey"},
		{"", "-----BEGIN"},
		{"c2VjcmV0", "-----BEGIN"},
		{head + "c2VjcmV0\nc2Vj\u201ccmV0\n" + tail, "line 3 "},
		{head + "c2VjcmV0", "truncated"},
	} {
		if err := textfile.WhyNoPEM([]byte(tt.data)); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "c2Vj") {
			t.Errorf("%q: got %v, want %q", tt.data, err, tt.want)
		}
	}
}
