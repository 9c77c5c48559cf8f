package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestSavedConfiguration reads one configuration as editors and shells save it.
func TestSavedConfiguration(t *testing.T) {
	t.Parallel()
	const text = "# Gerät\ndata: /srv/kmsd\nseal: awskms:alias/kmsd\ncluster: {listen: ':9500', advertise: 'a:9500'}\napi:\n  listen:\n    - ':9443'\n"
	want := effectiveConfig(t, "--config", testtext.WriteFile(t, text))
	if !strings.Contains(want, ":9443") {
		t.Fatalf("got %s", want)
	}
	files := testtext.Encodings(text)
	files["no-break spaces"] = []byte("\u00a0\n" + strings.NewReplacer(": ", ":\u00a0", "  ", "\u00a0 ", "- ", "-\u00a0", "\n", "\u00a0\n").Replace(text))
	files["a comment in Latin-1"] = []byte(strings.Replace(text, "ä", "\xe4", 1))
	for name, data := range files {
		if got := effectiveConfig(t, "--config", testtext.WriteBytes(t, data)); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	// A no-break space inside a name is a part of it.
	if got := effectiveConfig(t, "--config", testtext.WriteFile(t, strings.Replace(text, "/srv/kmsd", "/srv/a\u00a0b", 1))); !strings.Contains(got, "/srv/a\u00a0b") {
		t.Errorf("got %s", got)
	}
	for wrong, part := range map[string]string{
		"data: /srv/Schl\xfcssel\n":         "line 1, column 16: this is not valid UTF-8",
		"log: {level: info}\ndata: [secret": "line 2, column ",
	} {
		path := testtext.WriteFile(t, wrong)
		if got := runCLI(t, "config", "check", "--config", path); got.code != cli.ExitUsage || !strings.Contains(got.err, path+": "+part) || strings.Contains(got.err, "secret") {
			t.Errorf("%q: got %+v, want %q", wrong, got, part)
		}
	}
}
