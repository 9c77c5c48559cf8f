package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// followRepair runs the commands that kmsd explain offers, and checks that it then allows the call.
func (s *appSite) followRepair(question string, texts ...string) {
	s.t.Helper()
	for _, line := range strings.Split(s.kmsd(0, "explain "+question, texts...).out, "\n  kmsd ")[1:] {
		command, _, _ := strings.Cut(line, "\n")
		s.kmsd(0, command)
	}
	s.wantAbsent(s.kmsd(0, "explain "+question), "denied", "To allow it")
}

func TestExplainOffersTheRepair(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("web/db", s.key)
		s.putParameter("/web/host", s.key)
		s.all(0, "team create pay --own pay/", "team create ops --no-rights")
		job := s.app(0, "create job --no-rights")
		bob := s.kmsd(0, "user create bob --team pay")
		file := strings.TrimPrefix(s.valueFlag(s.line(0, "hello", "encrypt --key shop").out), " --file ")
		for name, credential := range map[string]result{"job": job, "bob": bob} {
			for _, c := range []struct{ question, call, want string }{
				{"GetSecretValue web/db", "secret get web/db", "--secret web/db"},
				{"PutSecretValue web/db", "secret put web/db" + s.valueFlag(name), "--write-secrets web/db"},
				{"GetParameter /web/host", "parameter get /web/host", "--read-parameters /web/host"},
				{"PutParameter /web/host", "parameter put /web/host" + s.valueFlag(name), "--write-parameters /web/host"},
				{"GetParametersByPath /web", `api GetParametersByPath {"Path":"/web"}`, "--parameter-path /web"},
				{"Decrypt shop", "decrypt " + file, "  defers to IAM\n"},
			} {
				s.followRepair(name+" "+c.question, c.want)
				s.as(credential, func() { s.kmsd(0, c.call) })
			}
		}
		// This name ends like the suffix of a secret's ARN.
		s.followRepair("job CreateSecret job-backup", "--write-secrets job-backup ")
		s.as(job, func() { s.kmsd(0, "secret put job-backup"+s.valueFlag("v")) })

		s.followRepair(s.teamRole("ops")+" Encrypt "+s.key, "--team ops", "lets everyone in team ops use the key in every way")

		s.newKey("closed", appInput{"Policy": s.policyOnlyForRoot()})
		s.wantAbsent(s.kmsd(0, "explain job Decrypt closed"), "defers to IAM")
		var secret struct{ ARN string }
		s.do("secretsmanager:DescribeSecret", appInput{"SecretId": "web/db"}, &secret)
		s.followRepair(s.teamRole("ops")+" PutSecretValue "+secret.ARN, "team update ops", "lets everyone in team ops read and change",
			"and list the names of all secrets")
	})
}

func TestExplainRepairsAShare(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --own pay/", "key create pay/orders", "user create ann --no-rights")
		job := s.app(0, "create job --no-rights")
		s.kmsd(0, "explain job Encrypt pay/orders", "--only limits it")
		s.newKey("exchange", appInput{"KeySpec": "ECC_NIST_P256", "KeyUsage": "KEY_AGREEMENT"})
		s.wantAbsent(s.kmsd(0, "explain job DeriveSharedSecret exchange", "kmsd key share"), "--only")
		s.kmsd(0, "key share pay/orders --app job --only encrypt")
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			s.kmsd(0, "explain ann Decrypt pay/orders", "To allow it, an administrator") // owners share only with applications
			s.wantAbsent(s.kmsd(0, "explain job Decrypt pay/orders"), "administrator", "--only")
			s.followRepair("job Decrypt pay/orders", "To allow it, run:")
		})
		s.as(job, func() {
			encrypted := s.line(0, "hello", "encrypt --key pay/orders").out
			s.kmsd(0, "decrypt "+strings.TrimPrefix(s.valueFlag(encrypted), " --file "), "hello")
		})
	})
}

func TestExplainOffersNoRepairThatWouldFail(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("web/db", s.key)
		s.all(0, "app create job --no-rights", "app create bounded --no-rights", "secret put plain"+s.valueFlag("v"))
		s.do("iam:PutUserPermissionsBoundary", appInput{"UserName": "bounded", "PermissionsBoundary": "arn:aws:iam::aws:policy/KmsdKeyAdministrator"}, nil)
		s.denyDecrypt("*")
		for _, question := range []string{
			"job Decrypt shop", "job GetSecretValue web/db", "job CreateGrant shop", "job Encrypt alias/aws/secretsmanager",
			"job DescribeKey shop", "job DescribeSecret plain", "job ListKeys", "bounded Encrypt shop", "bounded GetSecretValue plain",
		} {
			s.wantAbsent(s.kmsd(0, "explain "+question, "denied"), "To allow it")
		}
	})
}
