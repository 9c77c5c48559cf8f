package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestInvalidValuesNameTheFlagAndItsRange(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		for _, c := range []struct {
			code       int
			line, want string
		}{
			{3, "key rotate shop --every 30d", "--every must be at least 90.*90d to 2560d"},
			{2, "key rotate shop --every soon", "--every .*90d to 2560d"},
			{3, "key delete shop --yes --days 3", "--days.*7 to 30"},
			{3, "key delete shop --days 3", "--days.*7 to 30"},
			{3, "secret delete db --days 31", "--days.*7 to 30"},
			{2, "key delete shop --days x", "--days: expected a whole number.*7 to 30"},
			{3, "secret delete db --yes --days 3", "--days.*7 to 30"},
			{3, "key create a --usage x", "--usage .*AES-256.*sign or encrypt"},
			{3, "key create a --type ed25519 --usage encrypt", "--usage .*Ed25519.*--type rsa"},
			{3, "key list --type x", "--spec must .*RSA_2048"},
			{2, "key list --unused-since x", "--unused-since: .*yesterday"},
			{2, "audit search --until x", "--until: .*yesterday"},
			{2, "usage --month x", "--month: "},
			{2, "token create --ttl 1d", "--ttl: expected a duration.*1s to 24h"},
		} {
			s.wantAbsent(s.want(c.code, "", "(?s).*"+c.want+".*", strings.Fields(c.line)...), "Exception", "constraint", "Continue?")
		}
	})
}

func TestDenialsPrintAWorkingExplainCommand(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.putParameter("/a", s.key)
		s.all(0, "user create bob --auditor")
		target := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		for _, c := range [][2]string{
			{"kms:DescribeKey", "key show shop"}, {"kms:ListKeys", "key list"}, {"kms:CreateKey", "key create a"},
			{"secretsmanager:GetSecretValue", "secret get db"}, {"secretsmanager:ListSecrets", "secret list"},
			{"kms:Decrypt", "secret get db"}, {"kms:Decrypt", "parameter get /a"},
			{"ssm:GetParameter", "parameter get /a"}, {"ssm:DescribeParameters", "parameter list"},
			{"iam:GetUser", "user show bob"}, {"iam:ListUsers", "app list"}, {"kmsd:ListMembers", "members"},
		} {
			var got result
			s.asUserDenied(`["`+c[0]+`"]`, func() { got = s.kmsd(3, c[1]+target, target+"\n") })
			_, command, _ := strings.Cut(got.err, "To see why: kmsd ")
			s.want(0, `(?s).*Decision +denied.*Action +`+c[0]+`\n.*`, "", strings.Fields(command)...)
		}
	})
}

func TestErrorsSayWhatToDo(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		down := "https://" + s.freeAddr()
		for _, line := range []string{"key list", "key show shop", "status", "audit search", "console", "kmip client list", "encrypt --key shop"} {
			s.wantAbsent(s.kmsd(1, line+" --endpoint "+down, down+": connection refused\n", "Check the endpoints"), "dial", `"https`)
		}
		s.wantAbsent(s.kmsd(1, "status --data "+t.TempDir(), "no server is running"), "dial", "http")
		s.all(0, "secret put db"+s.valueFlag("v"))
		s.kmsd(3, "secret get other", "kmsd secret list")
		s.kmsd(3, "secret get db --version AWSPREVIOUS", "kmsd secret history")
		s.kmsd(3, "parameter get /other", "kmsd parameter list")
		s.kmsd(3, "key share aws/secretsmanager --account 222233334444", "is an AWS managed key")
	})
}
