package commandtest

import (
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestReportOnRootUserAfterAReset(t *testing.T) {
	for name, isTenant := range map[string]bool{"operator": false, "tenant": true} {
		t.Run(name, func(t *testing.T) {
			withNetworkCustody(t, func(t *testing.T, s *appSite) {
				s.newSecret("earlier", s.key)
				if isTenant {
					s.useNewAccount()
				}
				intruder := s.kmsd(0, "user create intruder --admin")
				s.newSecret("taken", s.key)
				s.as(intruder, func() { s.kmsd(0, "secret put unrelated"+s.valueFlag("v")) })
				federated := s.session("sts:GetFederationToken", appInput{"Name": "any", "Policy": s.allowing("*")})
				s.as(federated, func() { s.kmsd(0, "secret put federated"+s.valueFlag("v")) })
				s.do("iam:CreateAccessKey", appInput{}, nil)
				s.line(0, "", "user report root", `sudo kmsd account reset-root ACCOUNT on a node:\n.* CreateAccessKey +AKIA`)

				var reset struct{ AccessKeyID, SecretAccessKey string }
				if isTenant {
					s.asRoot()
				}
				decodeResult(t, s.kmsd(0, "account reset-root --json --yes "+s.account+" --endpoint "+s.env["AWS_ENDPOINT_URL"]), &reset)
				s.useKey(reset.AccessKeyID, reset.SecretAccessKey)
				want := []string{"taken", "federated", s.keyID(intruder), "kmsd user delete NAME"}
				got := s.kmsd(0, "user report root", want...)
				s.wantAbsent(got, "unrelated", "check the ID", "Warning")
				if isTenant {
					s.wantAbsent(got, "earlier", "reset-root")
				}
				s.kmsd(0, s.printedCommand(got, "user report "+awstypes.RootARN(s.account)), want...)
			})
		})
	}
}

func TestUserNamedRootDoesNotHideTheRootUser(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("by-the-account", s.key)
		s.as(s.kmsd(0, "user create root --admin"), func() { s.kmsd(0, "secret put by-the-user"+s.valueFlag("v")) })
		got := s.kmsd(0, "user report root", "by-the-user", "not on the account's root user")
		s.wantAbsent(got, "by-the-account")
		s.wantAbsent(s.kmsd(0, s.printedCommand(got, "user report arn:"), "by-the-account"), "by-the-user")
	})
}

func TestSubjectCannotPassForTheRootUser(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		root := awstypes.RootARN(s.account)
		s.as(s.signInAs(root, "a@example.com", true), func() { s.line(0, "text", "encrypt --raw --key shop") })
		s.kmsd(0, "user report --exact --issuer "+firstIssuer+" "+root, "alias/shop")
		s.wantAbsent(s.kmsd(0, "user report root"), "They used these keys")
	})
}

func TestReportNamesBackupRecipients(t *testing.T) {
	withNetworkCustody(t, func(t *testing.T, s *appSite) {
		recipient := unknownRecipient(t)
		endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.as(s.kmsd(0, "user create ada --admin"), func() {
			s.all(0, "rotate-recovery --keep-root"+endpoint, "backup recipients --keep-root --yes "+recipient+endpoint, "backup create -o "+t.TempDir()+"/b"+endpoint)
		})
		s.line(0, "", "user report ada",
			`sudo kmsd rotate-recovery --rotate-root on a node, with --holder .*\n.* SetRecoveryRecipient +age1`,
			`sudo kmsd backup recipients --rotate-root on a node .*\n.* SetBackupRecipients +`+regexp.QuoteMeta(admin.AbbreviateRecipient(recipient)),
			`any recipient.* compromised node:\n.* GetBackup`)
	})
}
