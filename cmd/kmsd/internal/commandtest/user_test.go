package commandtest

import (
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestUserRights(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const reach = "is the operator account, an administrator also manages the cluster"
		s.newSecret("a", s.key)
		s.do("ssm:PutParameter", appInput{"Name": "/a", "Value": "v", "Type": "String"}, nil)
		s.kmsd(0, "team create admins --policy AdministratorAccess", reach)
		ada := s.kmsd(0, "user create ada --admin", "Because "+s.account+" "+reach)
		eve := s.kmsd(0, "user create eve --auditor")
		s.kmsd(1, "user create eve --auditor --team admins", "cannot be shown again")
		s.kmsd(0, "user update eve --team admins --dry-run", "AdministratorAccess", "KmsdAuditor")
		s.as(eve, func() {
			s.kmsd(0, "user list", "ada", "admin", "auditor")
			s.all(0, "team show admins", "user show ada --json", "secret list")
			s.kmsd(3, "user blocked", "kmsd:ListBlockedSubjects")
			s.all(3, "secret get a", "parameter get /a", "user update eve --admin", "user rotate ada", "user delete ada --yes", "user block a --yes")
		})
		s.kmsd(0, "user update eve --team admins --remove-auditor", "admins")
		s.as(eve, func() {
			s.kmsd(2, "team delete admins --yes", "you belong to")
			s.kmsd(2, "team update admins --remove-policy AdministratorAccess", "you belong to")
			s.kmsd(0, "user update eve --remove-team admins --admin")
		})
		s.kmsd(0, "user update eve --team admins --remove-admin", "still an administrator", "--remove-team")
		s.kmsd(0, "user update eve --remove-team admins", "those still work")
		var next result
		s.as(ada, func() {
			next = s.kmsd(0, "user rotate ada", "kmsd user rotate ada --finish")
			s.all(2, "user rotate ada --finish --yes", "user delete ada --yes", "user update ada --remove-admin", "user update ada --auditor")
		})
		s.as(next, func() { s.kmsd(0, "user rotate ada --finish --yes") })
		s.wantWorking(true, next)
		s.wantWorking(false, ada, eve)

		tenant := s.kmsd(0, "account create --json --endpoint "+s.env["AWS_ENDPOINT_URL"]).out
		s.useKey(outputVariables["ID"].FindString(tenant), outputVariables["SECRET"].FindStringSubmatch(tenant)[1])
		s.wantAbsent(s.kmsd(0, "user create olga --admin"), reach)
	})
}

// chainedSession assumes a new role that may describe keys.
func (s *appSite) chainedSession() result {
	s.do("iam:CreateRole", appInput{"RoleName": "chained", "AssumeRolePolicyDocument": s.trustingAccount()}, nil)
	s.do("iam:PutRolePolicy", appInput{"RoleName": "chained", "PolicyName": "a", "PolicyDocument": s.allowing("kms:DescribeKey")}, nil)
	return s.session("sts:AssumeRole", appInput{"RoleArn": "arn:aws:iam::" + s.account + ":role/chained", "RoleSessionName": "any"})
}

func TestUserDeleteEndsAccessAndListsWhatRemains(t *testing.T) {
	sweep.Long(t)
	withNetworkCustody(t, func(t *testing.T, s *appSite) {
		for _, name := range []string{"db/known", "db/replaced", "db/unread"} {
			s.newSecret(name, s.key)
		}
		s.putParameter("/token", s.key)
		s.do("iam:EnableOutboundWebIdentityFederation", appInput{}, nil)
		credentials := []result{s.kmsd(0, "user create bob --admin")}
		var app result
		var grant struct{ GrantId string }
		s.as(credentials[0], func() {
			endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
			s.all(0, "secret get db/known", "secret get db/replaced", "parameter get /token", "token create"+endpoint,
				"backup create -o "+t.TempDir()+"/backup"+endpoint)
			app = s.app(0, "create shop --key shop")
			credentials = append(credentials, s.kmsd(0, "user rotate bob"), s.session("sts:GetSessionToken", appInput{}), s.chainedSession())
			far := outputVariables["KEY"].FindString(s.kmsd(0, "key create far --region ap-south-1 --json").out)
			in := appInput{"KeyId": far, "GranteePrincipal": "arn:aws:iam::" + s.account + ":role/chained", "Operations": []string{"Decrypt"}}
			if err := errors.Join(s.api().Call(t.Context(), "kms:CreateGrant", in, &grant),
				s.api().Call(t.Context(), "sts:GetWebIdentityToken", appInput{"Audience": []string{"a"}, "SigningAlgorithm": "ES384"}, nil)); err != nil {
				t.Fatal(err)
			}
		})
		s.kmsd(0, "secret put db/replaced"+s.valueFlag("new"))
		s.do("iam:PutUserPolicy", appInput{"UserName": "bob", "PolicyName": "own", "PolicyDocument": s.allowing("kms:*")}, nil)
		s.kmsd(2, "user delete bob")
		s.wantWorking(true, credentials...)
		report := s.kmsd(0, "user delete bob --yes", "db/known", "/token", "reaches back to", "inline policy own",
			s.exportsOf(app)["AWS_ACCESS_KEY_ID"], grant.GrantId, "CreateJoinToken", "GetBackup", "GetWebIdentityToken")
		t.Log(report.err, report.out)
		if current, changed, _ := strings.Cut(report.out, "have a new version"); strings.Contains(current, "db/replaced") || !strings.Contains(changed, "db/replaced") {
			t.Error("the replaced secret is not listed separately")
		}
		if strings.Count(report.err+report.out, "revoke-sessions") != 1 || !strings.Contains(report.out, "exchanged for a role session") {
			t.Error("only the identity token is a reason to revoke all sessions")
		}
		s.wantAbsent(report, "AssumeRole", "db/unread", "CreateKey", "Not searched", s.exportsOf(credentials[1])["AWS_ACCESS_KEY_ID"])
		s.all(0, "user create bob --admin", "app rotate shop", "app rotate shop --finish --yes")
		s.wantWorking(false, append(credentials, app)...)
	})
}

func TestUserDeleteNamesSessionsFromAnotherPath(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.kmsd(0, "user create bob --admin")
		var chained result
		s.do("iam:UpdateUser", appInput{"UserName": "bob", "NewPath": "/"}, nil)
		s.as(bob, func() { chained = s.chainedSession() })
		s.do("iam:UpdateUser", appInput{"UserName": "bob", "NewPath": "/kmsd-user/"}, nil)
		s.kmsd(0, "user delete bob --yes", "not under the path /kmsd-user/ when they began", "AssumeRole", "role/chained")
		s.wantWorking(true, chained)
		s.kmsd(0, "account revoke-sessions --yes --endpoint "+s.env["AWS_ENDPOINT_URL"])
		s.wantWorking(false, chained)
	})
}

func TestUserDeleteDoesNotDependOnItsReport(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.kmsd(0, "user create bob --admin")
		s.asUserDenied(`["cloudtrail:*","iam:TagUser","iam:GetAccessKeyLastUsed"]`, func() {
			s.wantAbsent(s.kmsd(0, "user delete bob --yes", "Not searched", "could not be listed"), "revoke-sessions")
		})
		s.wantWorking(false, bob)

		s.as(s.kmsd(0, "user create eve --admin"), func() { s.app(0, "create shop --key shop") })
		ada := s.kmsd(0, "user create ada --admin")
		const deny = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"cloudtrail:*","Resource":"*",
"Condition":{"StringNotEquals":{"aws:RequestedRegion":"ap-south-1"}}}}`
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "region", "PolicyDocument": deny}, nil)
		s.as(ada, func() {
			s.wantAbsent(s.kmsd(0, "user delete eve --yes --region ap-south-1", "may be missing, because you may not search every Region"), "CreateAccessKey", "revoke-sessions")
		})
	})
}

func TestUserBlockEndsAccessUntilItIsLifted(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		signIn := func(subject string, verified bool) result {
			return s.signIn(subject, map[string]any{"groups": "a", "email": "carol@example.com", "email_verified": verified})
		}
		s.useIssuer(firstIssuer)
		s.newSecret("db/known", s.key)
		s.kmsd(0, "team create shop --policy AdministratorAccess --group a")
		carol, other := signIn("u1", true), signIn("u2", false)
		var chained, app result
		s.as(carol, func() {
			s.all(0, "secret get db/known", "console")
			chained = s.chainedSession()
			app = s.app(0, "create shop --key shop")
		})
		s.kmsd(1, "user block nobody@example.com --yes", "nothing was changed")
		s.kmsd(0, "user block nobody --yes", "no call by this subject")
		s.kmsd(1, "user block carol --yes", "no call by this subject", "kmsd user block u1")
		s.wantWorking(true, carol, chained)
		s.kmsd(0, "user block Carol@example.com --yes", "subject u1", "db/known", s.exportsOf(app)["AWS_ACCESS_KEY_ID"])
		s.wantWorking(false, carol, chained, signIn("u1", true))
		s.wantAbsent(s.kmsd(0, "user block u1 --yes --json", "db/known"), "Warning", "revoke-sessions")
		s.kmsd(0, "user blocked", "u1", "carol@example.com", firstIssuer)
		s.kmsd(0, "user unblock carol@example.com")
		s.kmsd(3, "user unblock u1")
		time.Sleep(time.Second)
		s.wantWorking(false, carol)
		s.wantWorking(true, other, signIn("u1", true), signIn("u@3", true))
		s.kmsd(2, "user block carol@example.com", `"u1"`, `"u@3"`, "not confirmed")
		s.asUserDenied(`["cloudtrail:*"]`, func() {
			s.kmsd(3, "user block u@3 --yes", "--exact")
			s.kmsd(0, "user block u@3 --yes --exact", "Not searched")
		})
		s.wantWorking(false, signIn("u@3", true))
	})
}

// newLeadersMembers is the list of a leader that has not heard from kms2 since its term began.
type newLeadersMembers struct{ termBegan func() time.Time }

func (l newLeadersMembers) MarshalJSON() ([]byte, error) {
	silent := time.Since(l.termBegan())
	lost := admin.Member{Name: "kms2", LastContact: new(silent.Milliseconds())}
	if silent > 2*time.Second {
		lost.StaleUntil = time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)
	}
	return json.Marshal(admin.ListMembersResponse{Members: []admin.Member{{Name: "kms1"}, lost}})
}

func TestLeavingNamesMembersThatServeStaleReads(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const block = "user block u1 --issuer https://gone.invalid --force --yes"
		cutOff := s.replacingResponses("/v1/members", newLeadersMembers{sync.OnceValue(time.Now)})
		s.kmsd(0, "user create bob --admin")
		s.wantAbsent(s.kmsd(0, "user delete bob --yes"+cutOff, "member kms2", "2000-01-02", "kmsd stale-reads stop"), "kms1")
		s.line(0, "", block+" --json"+cutOff, `"the member kms2`)
		s.app(0, "create shop --no-rights")
		s.app(1, "revoke shop --yes"+cutOff, "kmsd stale-reads stop")

		noLeader := s.replacingResponses("/v1/members", admin.ListMembersResponse{Members: []admin.Member{{Name: "kms1"}}})
		s.kmsd(0, block+noLeader, "could not be checked")

		s.wantAbsent(s.kmsd(0, block), "stale")
		s.asUserDenied(`["kmsd:ListMembers"]`, func() { s.wantAbsent(s.kmsd(0, block), "stale") })
		s.wantAbsent(s.line(0, "", "audit search --operation ListMembers --json", "ListMembers"), "AccessDenied")
	})
}

func TestRemoveAdminFailsIfAdministrationRemains(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const remove = "user update ada --remove-admin"
		s.all(0, "team create admins --policy AdministratorAccess", "team create shop --key shop", "user create ada --admin --team shop --invite")
		s.wantAbsent(s.kmsd(0, remove), "Warning")

		s.kmsd(0, "user update ada --admin --team admins")
		s.kmsd(1, remove, "still an administrator through", "name it with --team")
		s.kmsd(0, "user show ada --json", `"admin": false`)
		s.all(0, remove+" --team admins", remove+" --remove-team admins")

		for kind, name := range map[string]string{"User": "ada", "Group": "team-shop"} {
			s.do("iam:Put"+kind+"Policy", appInput{kind + "Name": name, "PolicyName": "all", "PolicyDocument": s.allowing("iam:*")}, nil)
			s.kmsd(1, remove, "still an administrator through")
			s.asUserDenied(`["iam:Simulate*"]`, func() { s.kmsd(1, remove, "could not check") })
			s.do("iam:Delete"+kind+"Policy", appInput{kind + "Name": name, "PolicyName": "all"}, nil)
		}
		s.kmsd(0, remove)
	})
}
