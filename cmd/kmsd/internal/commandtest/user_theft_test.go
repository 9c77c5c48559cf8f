package commandtest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// printedCommand returns the arguments of the first printed command that begins with some words.
func (s *appSite) printedCommand(r result, words string) string {
	s.t.Helper()
	found := regexp.MustCompile(`(?m)kmsd (` + words + `.*)$`).FindStringSubmatch(r.out + r.err)
	if found == nil {
		s.t.Fatalf("got %+v, want the command kmsd %s", r, words)
	}
	return found[1]
}

func TestPrintedStepsEndATheftFromAMember(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.ownersOf("pay/")[0]
		path := filepath.Join(t.TempDir(), "checkout.env")
		s.all(0, "app "+createCheckout+" --team shop", "app create other --no-rights", "user update bob --auditor")
		s.as(bob, func() { s.all(0, "app rotate checkout --env-file "+path) })
		key := s.createdKey("pay/orders")
		deployed := savedIn(path)

		issued := s.firstKeyBy(bob, "checkout")
		session := s.sessionOf(bob, "sts:AssumeRole", s.newRoleFor("deploy", "user/kmsd-user/bob"))
		s.as(bob, func() { s.kmsd(0, "key share pay/orders --app other") })

		reinvited := s.kmsd(0, "user rotate bob --invite --yes")
		for _, text := range []string{"kmsd app revoke checkout --env-file FILE", "kmsd user report bob", "role sessions of bob survive"} {
			if !strings.Contains(reinvited.err, text) {
				t.Errorf("standard error lacks %q: %s", text, reinvited.err)
			}
		}
		if len(strings.Fields(reinvited.out)) != 1 {
			t.Errorf("standard output has more than the invitation: %s", reinvited.out)
		}
		s.wantWorking(true, deployed, issued, session)

		report := s.kmsd(0, s.printedCommand(reinvited, "user delete")+" --yes", s.keyID(issued), "kmsd key unshare", key+", app other")
		t.Log(reinvited.err, report.out, report.err)
		s.wantAbsent(report, "app rotate", "--finish")
		s.kmsd(0, "key share pay/orders --app checkout")
		revoked := s.kmsd(0, strings.Replace(s.printedCommand(report, "app revoke checkout"), "FILE", path, 1)+" --yes")
		s.wantAbsent(s.kmsd(0, s.printedCommand(revoked, "user report"), "These name the application"), "app revoke", "share with them ends")
		s.kmsd(0, s.printedCommand(report, "user create bob --team shop --auditor --invite"), "Invited")
		s.wantWorking(false, bob, deployed, issued, session)
		s.wantWorking(true, savedIn(path))
	})
}

func TestReportLeadsToTheSessionOfADeletedKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.ownersOf("pay/")[0]
		s.app(0, createCheckout+" --team shop")
		issued := s.firstKeyBy(bob, "checkout")
		session := s.sessionOf(issued, "sts:AssumeRole", s.newRoleFor("deploy", "user/kmsd-app/checkout"))
		s.wantAbsent(s.kmsd(0, "user report bob"), "have been deleted")

		s.as(bob, func() { s.app(0, "revoke checkout --yes") })
		s.kmsd(0, "user update bob --remove-team shop")
		s.kmsd(0, "user delete bob --yes", "Run kmsd user report NAME for: checkout.\n")
		s.wantWorking(true, session)
		s.kmsd(0, "user report checkout", "aws iam put-role-policy --role-name deploy")
	})
}

func TestNewInvitationNamesTheLimitsThatItLacks(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const boundary = "arn:aws:iam::aws:policy/ReadOnlyAccess"
		s.all(0, "user create ada --admin --invite", "user create eve --no-rights --invite")
		s.do("iam:PutUserPermissionsBoundary", appInput{"UserName": "ada", "PermissionsBoundary": boundary}, nil)
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "own", "PolicyDocument": s.allowing("kms:*")}, nil)
		s.kmsd(0, "user delete ada --yes", "kmsd user create ada --admin --invite\n", "limited them: inline policy own, the permissions boundary "+boundary)
		endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.wantAbsent(s.kmsd(0, "user delete eve --yes"+endpoint, "kmsd user create eve --no-rights --invite"+endpoint), "limited them")
	})
}

func TestOnlyAnApplicationWithOneKeyIsOfferedARotation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create shop --no-rights", "app "+createCheckout+" --team shop")
		ada := s.kmsd(0, "user create ada --admin --team shop")
		s.firstKeyBy(ada, "checkout")
		const revoke = "kmsd app revoke checkout --env-file FILE"
		got := s.kmsd(0, "user report ada", "CreateAccessKey", revoke, "kmsd app rotate checkout --finish")
		if strings.Count(got.out, "app revoke") != 1 || strings.Count(got.out, "--finish") != 1 {
			t.Errorf("want each remedy once for the key and the team's application, got %s", got.out)
		}
		eva := s.kmsd(0, "user create eva --admin")
		s.app(0, "create ledger --no-rights --team shop")
		s.firstKeyBy(eva, "ledger")
		s.kmsd(0, "user report eva", "kmsd app revoke NAME --env-file FILE", "kmsd app rotate NAME --finish") // she is in no team
		s.app(0, "delete ledger --yes")
		s.firstKeyBy(ada, "checkout")
		s.as(ada, func() { s.kmsd(0, "user create eve --no-rights") })
		s.wantAbsent(s.kmsd(0, "user report ada", revoke, "After a theft, run kmsd user delete NAME"), "app rotate", "--finish")
		s.wantAbsent(s.app(0, "update checkout --remove-team shop", "kmsd app revoke checkout --env-file FILE"), "app rotate")
	})
}

func TestReportListsHandedOverApplications(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create shop --no-rights", "app create first --no-rights --team shop", "app create ledger --read-secrets prod/")
		ada := s.kmsd(0, "user create ada --admin")
		s.as(ada, func() { s.app(0, "rotate first") })
		s.wantAbsent(s.kmsd(0, "user report ada"), "They handed")
		s.as(ada, func() {
			s.all(0, "app update ledger --team shop --yes", "app update ledger --read-secrets more/")
			tags := []appInput{{"Key": "KMSD:RUN-BY", "Value": "shop/any"}}
			mustWork(t, s.api().Call(t.Context(), "iam:CreateUser", appInput{"UserName": "manual", "Tags": tags}, nil))
		})
		s.line(0, "", "user delete ada --yes", "--remove-team TEAM", `TagUser +ledger, tags kmsd:run-by\n`, `CreateUser +manual, `)
	})
}

func TestRenamedApplicationIsToBeRenamedBack(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.app(0, "create shop --key shop")
		s.do("iam:UpdateUser", appInput{"UserName": "shop", "NewUserName": "store"}, nil)
		for _, line := range []string{"revoke store --yes", "revoke " + s.keyID(key) + " --yes", "update store --remove-team pay"} {
			s.app(cli.ExitFailed, line, "rename it back: aws iam update-user --user-name store --new-user-name shop --endpoint-url")
		}
		s.do("iam:UpdateUser", appInput{"UserName": "store", "NewUserName": "shop"}, nil)
		s.app(0, "revoke shop --yes")
		s.wantWorking(false, key)
	})
}
