package config

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

const oneHSM = `cluster-payments234:
  token: pkcs11:token=a?module-path=/nonexistent/m.so
  account: '012345678901'
  password: 'planted-word'
`

func TestHSMFile(t *testing.T) {
	t.Parallel()
	read := func(text string) (HSMs, error) {
		return (&HSM{Clusters: testtext.WriteFile(t, text)}).Read(t.Context(), slog.New(slog.DiscardHandler))
	}
	all, err := read(oneHSM)
	if m := all.ByCluster["cluster-payments234"]; err != nil || m.Account != "012345678901" || m.Password != "planted-word" {
		t.Errorf("got %v, %v", m, err)
	}
	for _, tt := range []struct{ old, new, want string }{
		{"payments234", "payments189", "each ID must be"},
		{"pkcs11:", "", "exactly the fields token"},
		{"  account", "  region: a\n  account", "exactly the fields"},
		{"'012345678901'", "123456789012", "in quotes"},
		{"planted-word", "short", "7 to 32"},
		{"word'", "word", "line 4"},
		{"token=a", "object=a", "not a key"},
		{"m.so", "m.so&pin-value=planted", "must not appear in settings"},
		{"m.so", "m.so&pin-source=" + testtext.WriteFile(t, "planted-word\n"), "must not be the token's PIN"},
	} {
		_, err := read(strings.Replace(oneHSM, tt.old, tt.new, 1))
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "planted") {
			t.Errorf("%s: got %v, want %q", tt.new, err, tt.want)
		}
	}
}
