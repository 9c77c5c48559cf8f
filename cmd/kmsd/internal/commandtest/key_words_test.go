package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestKeyCommandsTakeCommonWords(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "key create a --json --type rsa-2048 --usage encrypt", "RSA_2048", "ENCRYPT_DECRYPT")
		s.kmsd(0, "key create b --json --type ed25519", "ECC_NIST_EDWARDS25519", "SIGN_VERIFY")
		s.kmsd(0, "key create c --json --spec P-384 --usage agreement", "ECC_NIST_P384", "KEY_AGREEMENT")
		time.Sleep(2 * time.Minute)
		for filter, want := range map[string]string{
			"--type rsa": "a", "--type signing": "b", "--usage sign --unused-since 1m": "b", "--spec ecc --state enabled": "c",
			"--type AES-256 --origin generated --manager customer": "shop",
		} {
			s.want(0, `KEY ID.*\n\S+ +alias/`+want+` .*\n`, "", strings.Fields("key list "+filter)...)
		}
		s.newSecret("db", s.key)
		for _, off := range []string{"--off", "--every never"} {
			s.kmsd(0, "key rotate shop --every 1y", "every 365 days")
			s.kmsd(0, "key rotate shop "+off)
			s.wantAbsent(s.kmsd(0, "key show shop"), "every 365")
			s.kmsd(0, "secret rotate db --every 1y", "due by 2000-12-31")
			s.kmsd(0, "secret rotate db "+off, "is off")
		}
		file := filepath.Join(t.TempDir(), "public.pem")
		for _, key := range []string{"a", "b"} {
			s.want(0, "", "", "key", "public", key, "-o", file)
			if text, err := os.ReadFile(file); string(text) != s.kmsd(0, "key public "+key).out {
				t.Errorf("the file has %q, %v", text, err)
			}
		}
		s.all(0, "key disable shop --yes")
		s.kmsd(3, "key create shop", "is disabled", "kmsd key enable "+s.key)
	})
}

func TestEveryShownWordCanBeTyped(t *testing.T) {
	t.Parallel()
	for _, vocabulary := range []cli.Vocabulary{cli.KeySpecs, cli.KeyUsages, cli.KeyOrigins, cli.KeyStates} {
		for constant, short := range vocabulary {
			for _, word := range append([]string{constant, cli.KeyWord(constant)}, short...) {
				if got := vocabulary.Parse(word); got != constant {
					t.Errorf("%s means %s, want %s", word, got, constant)
				}
			}
		}
	}
}
