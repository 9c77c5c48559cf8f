package commandtest

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// lateAnswer confirms a question after doing something else.
type lateAnswer func()

func (meanwhile lateAnswer) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "yes\n"), io.EOF
}

// refusesAfter checks that a command exits with 3 if another one runs while it asks.
func (s *appSite) refusesAfter(other, line, text string) {
	s.t.Helper()
	var out testtext.Buffer
	p := s.process(&out, &out)
	p.Stdin = lateAnswer(func() { s.line(0, "", other) })
	code := run(s.t.Context(), strings.Fields(line), p)
	if code != cli.ExitRefused || !bytes.Contains(out.Bytes(), []byte(text)) {
		s.t.Errorf("%s: got exit code %d and %s, want a refusal with %q", line, code, out.Bytes(), text)
	}
}

func (s *appSite) setPolicyLine(policy string) string {
	return "key policy shop --set " + testtext.WriteFile(s.t, policy)
}

func TestKeyPolicyShowsAndSavesAChange(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		private := s.line(0, "", "key policy shop").out
		app := s.app(0, "create nightly --no-rights")
		s.refusesAfter("key share shop --app nightly", s.setPolicyLine(strings.Replace(private, "Enable", "Keep", 1)), "in the meantime")
		shared := s.line(0, "", "key policy shop --json").out
		s.line(0, "", s.setPolicyLine(shared), "already has this policy")
		s.line(2, "no", s.setPolicyLine(private), `- +"Sid": "KmsdShare`, "Loses access +app nightly")
		s.line(3, "yes", s.setPolicyLine(strings.Replace(private, "Allow", "Permit", 1)), `line \d+, column \d+`)
		s.line(3, "yes", s.setPolicyLine(strings.Replace(private, "kms:*", "kms:Decrypt", 1)), "not saved")
		s.line(3, "yes", s.setPolicyLine(""))
		s.line(2, "yes", s.setPolicyLine(strings.Replace(private, "Enable", "\xe9", 1)), "UTF-8")
		s.as(app, func() { s.line(0, "x", "encrypt --key shop") })
		s.line(0, "yes", s.setPolicyLine("\ufeff"+strings.ReplaceAll(private, "\n", "\r\n")))
		s.as(app, func() { s.line(1, "x", "encrypt --key shop") })
		s.line(0, s.line(0, "", "key policy shop").out, "key policy shop --set -", "already has")
		s.line(0, shared, "key policy shop --set - --yes --json", "Gains access +app nightly", `"changed": true`)
		s.as(app, func() { s.line(0, "x", "encrypt --key shop") })

		s.app(0, "delete nightly --yes")
		s.line(0, "yes", s.setPolicyLine(s.line(0, "", "key policy shop").out), "Left out +AIDA")
		s.line(0, "", s.setPolicyLine(private), "already has")
	})
}

func TestKeyPolicyAcceptsItsOwnOutputNearTheLimit(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const format = `{"Statement":[{"Sid":"Old","Effect":"Allow","Principal":{"AWS":%q},"Action":[%s"kms:*"],"Resource":"*"}]}`
		policy := fmt.Sprintf(format, awstypes.RootARN(s.account), strings.Repeat(`"kms:Decrypt",`, 2330))
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policy}, nil)
		printed := s.line(0, "", "key policy shop").out
		s.line(3, "yes", s.setPolicyLine(strings.Replace(printed, `"Old"`, "Old", 1)), "line 4, column 14")
		s.line(0, "yes", s.setPolicyLine(strings.Replace(printed, "Old", "New", 1)))
		s.line(0, "", "key policy shop", `"New"`)
	})
}

func TestKeyPolicyRefusesANewDenyWithoutEffect(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		with := func(denies ...string) string {
			policy := s.line(0, "", "key policy shop").out
			for _, deny := range denies {
				policy = strings.Replace(policy, "[", `[{"Effect":"Deny","Principal":"*",`+deny+"},", 1)
			}
			return s.setPolicyLine(policy) + " --yes"
		}
		const typo = `"Action":"kms:Decrpt","Resource":"*"`
		before := s.line(0, "", "key policy shop").out
		for _, deny := range []string{typo, `"Action":"kms:Decrypt"`, `"Action":"kms:Decrypt","Resource":"arn:aws:kms:*:*:alias/shop"`} {
			s.line(3, "", with(deny), `line \d+, column \d+: The new Deny has no effect`, "--allow-no-effect")
		}
		s.line(3, "", with(`"Action":["kms:Decrpt","kms:Sign"],"Resource":"*"`), "no such action")
		s.line(3, "", with(`"Action":"kms:Decrypt","Resource":"*","Condition":{"StringEquals":{"kms:EncryptionContxt:a":"b"}}`), "no call has")
		if after := s.line(0, "", "key policy shop").out; after != before {
			t.Errorf("a refused policy was saved: %s", after)
		}
		s.line(2, "", "key policy shop --allow-no-effect", "needs --set")
		s.line(0, "", with(typo)+" --allow-no-effect", "Replaced")
		s.line(0, "", with(`"Action":"kms:GenerateDataKey*","Resource":"*"`), "Warning .*The statement has no effect", "Replaced")
		s.line(1, "x", "encrypt --key shop")
	})
}

func TestKeyPolicyNamesPeopleAndOtherRegions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.replicate(s.newKey("ledger", appInput{"MultiRegion": true}))
		s.app(0, "create nightly --key ledger")
		narrowed := strings.Replace(s.line(0, "", "key policy ledger").out, `"Action": "kms:*"`, `"NotAction": "kms:Decrypt"`, 1)
		s.line(0, narrowed, "key policy ledger --set - --yes",
			"Loses access +app nightly: Decrypt in "+testRegion, "Note +The same key in sa-east-1 has its own policy")
	})
}
