package luks

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestReadPassphrase(t *testing.T) {
	t.Parallel()
	for saved, typed := range map[string]string{
		"a b":                          "a b",
		" a \n":                        " a ",
		"a\r\n":                        "a",
		"a\n\nnote\n":                  "a",
		"\ufeffä\r\n":                  "ä",
		"\xff\xfe\xe4\x00\r\x00\n\x00": "ä",
		"\n\x00\xff":                   "\n\x00\xff",
	} {
		got, err := ReadPassphrase(strings.NewReader(saved))
		must(t, err)
		if string(got[0]) != typed || !slices.ContainsFunc(got, func(p []byte) bool { return string(p) == saved }) {
			t.Errorf("%q: got %q", saved, got)
		}
	}
	_, err := ReadPassphrase(strings.NewReader(""))
	wantError(t, err, "empty")
	_, err = ReadPassphrase(bytes.NewReader(make([]byte, maxPassphrase+1)))
	wantError(t, err, "longer than")
}
