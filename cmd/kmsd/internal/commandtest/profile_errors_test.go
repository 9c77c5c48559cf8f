package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestInvalidSourceProfileNamesItsSetting(t *testing.T) {
	t.Parallel()
	const role = "role_arn = arn:aws:iam::111122223333:role/r\n"
	for settings, want := range map[string]string{
		role + "source_profile = base":                           "source_profile names the profile base, which does not exist",
		role + "source_profile = base\n[profile base]\nregion=a": "source_profile names the profile base, which has no credentials",
		role + "source_profile = base\ncredential_process = a":   "Keep one of source_profile,",
		role + "credential_source = environment":                 "credential_source values must be",
		"web_identity_token_file = /token":                       "web_identity_token_file requires role_arn",
		"aws_access_key_id = a":                                  "needs both aws_access_key_id and aws_secret_access_key",
		"sso_session = corp":                                     "The profile's sso_session must name",
	} {
		m := newMachine(t)
		m.env["AWS_CONFIG_FILE"] = testtext.WriteFile(t, "[profile old]\n"+settings+"\n")
		got := m.runWithVariables(keyForAWS, "", "migrate aws --from-profile old --endpoint https://kms.invalid")
		if got.code != cli.ExitUsage || !strings.Contains(got.err, "the source: ") || !strings.Contains(got.err, want) {
			t.Errorf("%q: got %+v, want %q", settings, got, want)
		}
	}
}
