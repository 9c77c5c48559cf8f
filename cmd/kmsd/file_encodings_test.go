package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// editorEncodings returns text in the encodings and line endings that editors and shells produce, keyed by a
// description of each variant.
func editorEncodings(text string) map[string][]byte {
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

func writeBytes(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestSavedConfiguration reads one configuration as editors and shells save it.
func TestSavedConfiguration(t *testing.T) {
	t.Parallel()
	const text = "# Gerät\ndata: /srv/kmsd\nseal: awskms:alias/kmsd\ncluster: {listen: ':9500', advertise: 'a:9500'}\napi:\n  listen:\n    - ':9443'\n"
	want := effectiveConfig(t, "--config", writeFile(t, text))
	if !strings.Contains(want, ":9443") {
		t.Fatalf("got %s", want)
	}
	files := editorEncodings(text)
	files["no-break spaces"] = []byte("\u00a0\n" + strings.NewReplacer(": ", ":\u00a0", "  ", "\u00a0 ", "- ", "-\u00a0", "\n", "\u00a0\n").Replace(text))
	files["a comment in Latin-1"] = []byte(strings.Replace(text, "ä", "\xe4", 1))
	for name, data := range files {
		if got := effectiveConfig(t, "--config", writeBytes(t, data)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	// A no-break space inside a name is a part of it.
	if got := effectiveConfig(t, "--config", writeFile(t, strings.Replace(text, "/srv/kmsd", "/srv/a\u00a0b", 1))); !strings.Contains(got, "/srv/a\u00a0b") {
		t.Errorf("got %s", got)
	}
	for wrong, part := range map[string]string{
		"data: /srv/Schl\xfcssel\n":         "line 1, column 16: this is not valid UTF-8",
		"log: {level: info}\ndata: [secret": "line 2, column ",
	} {
		path := writeFile(t, wrong)
		if got := runCLI(t, "config", "check", "--config", path); got.code != cli.ExitUsage || !strings.Contains(got.err, path+": "+part) || strings.Contains(got.err, "secret") {
			t.Errorf("%q: got %+v, want %q", wrong, got, part)
		}
	}
}
