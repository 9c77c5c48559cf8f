package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestUnmarkedUTF16IsNamed(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "key create signer --type signing")
		text := strings.TrimPrefix(asUTF16("{\"Statement\": []}\n"), "\xff\xfe")
		file := testtext.WriteBytes(t, []byte(text))
		for _, command := range []string{
			"config check --config FILE", "policy check FILE", "key policy shop --yes --set FILE", "key import new FILE",
			"secret put db --env-file FILE", "verify --key signer --signature FILE FILE", "verify --public-key FILE --signature FILE FILE",
			"explain root Decrypt shop --session-policy FILE",
		} {
			got := s.run(strings.Fields(strings.ReplaceAll(command, "FILE", file))...)
			if got.code == 0 || !strings.Contains(got.err, "UTF-16 without a byte-order mark") {
				t.Errorf("%s: got %+v", command, got)
			}
		}
		s.line(2, text, "api kms:ListKeys", "UTF-16 without a byte-order mark")
		s.line(3, "", "secret get db", "db")
	})
}
