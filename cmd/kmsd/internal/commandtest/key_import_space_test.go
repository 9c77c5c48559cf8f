package commandtest

import (
	"crypto/hmac"
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestHMACImportOfTextNeedsAChoice(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		text := strings.Repeat("rye", 12)
		s.line(2, text+"\n", "key import hook - --type hmac --yes", "--trim-newline.*--exact")
		s.line(2, "\ufeff"+text, "key import hook - --type hmac", "byte-order mark")
		s.line(2, text+"\u00a0", "key import hook - --type hmac", "white space.*--exact")
		s.line(2, text+" \n", "key import hook - --type hmac --trim-newline", "white space")
		s.line(2, text+"\n", "key import hook - --type hmac --trim-newline --exact")
		s.wantAbsent(s.line(0, "", "key list"), "HMAC")

		binary := strings.Repeat("\xfb", 31) + "\n"
		for _, c := range []struct{ name, flag, file, want string }{
			{"bare", "", text, text},
			{"binary", "", binary, binary},
			{"trimmed", "--trim-newline", text + "\r\n", text},
			{"whole", "--exact", text + " \n", text + " \n"},
		} {
			s.wantAbsent(s.line(0, c.file, "key import "+c.name+" - --type hmac "+c.flag), "warning")
			var out struct{ Mac []byte }
			s.do("kms:GenerateMac", appInput{"KeyId": "alias/" + c.name, "MacAlgorithm": "HMAC_SHA_256", "Message": []byte("x")}, &out)
			want := hmac.New(sha256.New, []byte(c.want))
			want.Write([]byte("x"))
			if !hmac.Equal(out.Mac, want.Sum(nil)) {
				t.Errorf("the key %s is not %q", c.name, c.want)
			}
		}
	})
}
