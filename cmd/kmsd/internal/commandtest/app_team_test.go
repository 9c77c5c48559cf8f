package commandtest

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

const createCheckout = "create checkout --key shop --read-secrets pay/checkout/"

// mayRun reports whether a member can create an access key for an application.
func (s *appSite) mayRun(member result, app string) (ok bool) {
	var out struct {
		ID string `xml:"AccessKey>AccessKeyId"`
	}
	s.as(member, func() {
		err := s.api().Call(s.t.Context(), "iam:CreateAccessKey", appInput{"UserName": app}, &out)
		ok = kmsclient.Code(err) != "AccessDenied"
	})
	if out.ID != "" {
		s.do("iam:DeleteAccessKey", appInput{"UserName": app, "AccessKeyId": out.ID}, nil)
	}
	return ok
}

func (s *appSite) wantRunning(want bool, app string, members ...result) {
	s.t.Helper()
	for i, member := range members {
		if s.mayRun(member, app) != want {
			s.t.Errorf("member %d: runs %s is %t, want %t", i, app, !want, want)
		}
	}
}

func (s *appSite) runPolicy(team string) string {
	return "arn:aws:iam::" + s.account + ":policy/kmsd-run/kmsd-run-" + team
}

// firstKeyBy returns the credential that a member has created.
func (s *appSite) firstKeyBy(member result, app string) (key result) {
	s.as(member, func() { key = s.app(0, "rotate "+app) })
	return key
}

func TestMembersShipAServiceAndEndItsLeak(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app create other --no-rights", "app create ci --no-rights --subject a --audience kmsd --issuer "+firstIssuer)
		for range 2 {
			s.wantAbsent(s.app(0, createCheckout+" --team SHOP", "run by team shop"), "AKIA")
		}
		s.wantAbsent(s.app(0, "show checkout"), "AKIA")
		for _, member := range members {
			path := filepath.Join(t.TempDir(), "env")
			s.as(member, func() {
				s.kmsd(0, "secret put pay/checkout/db"+s.valueFlag("swordfish"))
				s.all(0, "app rotate checkout --env-file "+path, "app rotate checkout --env-file "+path, "app rotate checkout --finish --yes")
				leaked := savedIn(path)
				s.as(leaked, func() { s.kmsd(0, "secret get pay/checkout/db", "swordfish") })
				s.app(0, "show checkout", "team shop", s.keyID(leaked))
				s.wantAbsent(s.app(0, "list --json", "checkout", "2 applications that you may not read", "accessKey"), "other", "Warning")

				got := s.app(0, "revoke --yes --env-file "+path+" "+s.keyID(leaked), "secret:pay/checkout/*", "Replace what checkout could read", "kmsd user report")
				s.wantAbsent(got, "pay/checkout/db", "FIRST USE")
				s.wantWorking(false, leaked)
				s.wantWorking(true, savedIn(path))
				s.all(0, "app revoke checkout --yes", "app rotate checkout --env-file "+path, "app revoke checkout --yes")
				s.wantWorking(false, savedIn(path))
			})
		}
		refusals := s.kmsd(0, "audit search --denied --limit 0 --region us-east-1 --endpoint "+s.env["AWS_ENDPOINT_URL"], "GetCredentialReport")
		s.wantAbsent(refusals, "GetUser", "GetRole")
		search := "audit search --json --region us-east-1 --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.kmsd(0, search+" --operation CreateUser", ownership.RunByTag)
		s.kmsd(0, search+" --operation DeleteAccessKey", "kmsd-user/bob", "carol")
	})
}

func TestMembersGetOnlyTheKeysOfTheirOwnApplications(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app "+createCheckout+" --team shop", "team create web --no-rights", "app create site --key shop --team web")
		others := map[string]result{"site": s.app(0, "rotate site"), "job": s.app(0, "create job --key shop"), "ada": s.kmsd(0, "user create ada --admin")}
		var team struct {
			ID string `xml:"Role>RoleId"`
		}
		s.do("iam:GetRole", appInput{"RoleName": "team-shop"}, &team)
		s.tagUser("ada", ownership.RunByTag, "shop/"+team.ID)
		own, rights := s.app(0, "rotate checkout"), s.storedPolicy(s.appPolicy("checkout"))
		for _, member := range members {
			s.as(member, func() {
				for name, credential := range others {
					s.app(cli.ExitFailed, "revoke --yes "+s.keyID(credential), "ask an administrator")
					s.all(cli.ExitRefused, "app rotate "+name, "app revoke --yes "+name)
					for _, verb := range []string{"Create", "Update", "Delete"} {
						s.wantDenied("iam:"+verb+"AccessKey", appInput{"UserName": name, "AccessKeyId": s.keyID(credential), "Status": "Inactive"})
					}
					s.wantDenied("iam:TagUser", appInput{"UserName": name, "Tags": []appInput{{"Key": ownership.RunByTag, "Value": "shop/" + team.ID}}})
					s.wantDenied("iam:GetPolicy", appInput{"PolicyArn": s.appPolicy(name)})
				}
				for key := range strings.FieldsSeq("kmsd:run-by KMSD:RUN-BY kmsd:app Kmsd:App KMSD:APP-OLD-KEY kmsd:invited role") {
					tags := []appInput{{"Key": "kmsd:app-key", "Value": "a"}, {"Key": key, "Value": "a"}}
					s.wantDenied("iam:TagUser", appInput{"UserName": "checkout", "Tags": tags})
					s.wantDenied("iam:UntagUser", appInput{"UserName": "checkout", "TagKeys": []string{"kmsd:app-key", key}})
				}
				s.wantDenied("iam:PutUserPolicy", appInput{"UserName": "checkout", "PolicyName": "all", "PolicyDocument": s.allowing("*")})
				s.wantDenied("iam:AttachUserPolicy", appInput{"UserName": "checkout", "PolicyArn": s.appPolicy("job")})
				s.wantDenied("iam:AddUserToGroup", appInput{"UserName": "checkout", "GroupName": "team-web"})
				s.wantDenied("iam:UpdateUser", appInput{"UserName": "checkout", "NewUserName": "billing"})
				s.wantDenied("iam:CreatePolicyVersion", appInput{"PolicyArn": s.appPolicy("checkout"), "PolicyDocument": s.allowing("*")})
				s.wantDenied("iam:ListUsers", appInput{})
				s.all(cli.ExitRefused, "app update checkout --read-secrets web/", "app update checkout --team web --yes",
					"app update checkout --remove-team shop", "app create new --no-rights --team shop", "app delete checkout --yes",
					"policy refresh --yes", "user report checkout", "audit search --user checkout --endpoint "+s.env["AWS_ENDPOINT_URL"])
			})
		}
		s.wantWorking(true, own, others["site"], others["job"], others["ada"])
		s.wantPolicy(s.appPolicy("checkout"), rights)
		s.wantRunning(true, "checkout", members...)
	})
}

func TestHandOverListsWhatTheTeamGains(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		shared := s.createdKey("ledger")
		s.all(0, "app "+createCheckout, "key share ledger --app checkout")
		s.newRoleFor("deploy", "user/kmsd-app/checkout")
		const handOver = "app update checkout --team shop"
		s.kmsd(0, handOver+" --dry-run", shared)
		s.line(cli.ExitUsage, "no\n", handOver, s.key, "pay/checkout/", shared, "role/deploy")
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.line(cli.ExitUsage, "no\n", handOver, "could not be listed") })
		s.app(cli.ExitFailed, createCheckout+" --team shop", "other settings")
		s.wantPrinted(s.answerAfter(handOver, func() { s.app(0, "update checkout --read-secrets web/") }), cli.ExitFailed, "meanwhile")
		s.wantRunning(false, "checkout", members...)

		s.line(0, "yes\n", handOver, `Run by +team shop`)
		s.wantRunning(true, "checkout", members...)
		s.app(0, "update checkout --read-secrets more/ --dry-run", "run by team shop")
		s.wantAbsent(s.line(0, "", "team show shop", `Runs application +checkout`), "kmsd-run")
		s.wantAbsent(s.kmsd(0, "user create eve --team shop"), "administrator")
		for _, line := range []string{"team update shop --remove-own pay/", "key unshare shop --team shop", "explain --who Decrypt shop"} {
			s.line(0, "", line, "applications that (it|the team) runs|team that runs one of these")
		}
	})
}

func TestHandOverRefusesRightsThatItCannotList(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create shop --no-rights", "app create own --no-rights --team shop")
		bob := s.kmsd(0, "user create bob --team shop")
		const asRole = " --subject a --issuer https://a.invalid"
		s.all(0, "app create ci --no-rights"+asRole, "app create edited --no-rights", "app create inline --no-rights", "app create grouped --no-rights")
		s.storePolicy(s.appPolicy("edited"), s.allowing("*"))
		s.do("iam:PutUserPolicy", appInput{"UserName": "inline", "PolicyName": "all", "PolicyDocument": s.allowing("*")}, nil)
		s.do("iam:AddUserToGroup", appInput{"UserName": "grouped", "GroupName": "team-shop"}, nil)
		for _, name := range []string{"edited", "inline", "grouped"} {
			s.app(cli.ExitFailed, "update --team shop --yes "+name, "could gain any right")
			s.wantRunning(false, name, bob)
		}
		const create = "app create new --no-rights --team"
		s.all(cli.ExitUsage, "app update ci --team shop --yes", "app update own --team shop --key shop --yes", "app update own --remove-team=",
			create+"=shop"+asRole, create+"=", create+"=shop --env-file "+t.TempDir()+"/env")
		s.all(cli.ExitFailed, create+"=shpo", "app show new", "app create own --no-rights")
	})
}

func TestRunPolicyIsReusedOnlyIfItIsTheTeamsOwn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.do("iam:CreatePolicy", appInput{"PolicyName": "kmsd-run-shop", "Path": "/kmsd-run/", "PolicyDocument": s.allowing("*")}, nil)
		s.all(0, "team create shop --no-rights", "user create eve --no-rights", "app create a --no-rights --team shop")
		bob := s.kmsd(0, "user create bob --team shop")
		s.wantWorking(false, bob)
		s.all(0, "team create shop --no-rights", "team update shop --read-secrets a/")
		s.all(cli.ExitUsage, "team update shop --remove-policy kmsd-run-shop", "team create web --policy kmsd-run-shop")
		s.wantRunning(true, "a", bob)

		toEve := appInput{"UserName": "eve", "PolicyArn": s.runPolicy("shop")}
		s.do("iam:AttachUserPolicy", toEve, nil)
		s.app(cli.ExitFailed, "create b --no-rights --team shop", "another user")
		s.do("iam:DetachUserPolicy", toEve, nil)
		s.storePolicy(s.runPolicy("shop"), s.allowing("iam:*"))
		s.app(cli.ExitFailed, "create b --no-rights --team shop", "edited")
		s.kmsd(0, "team show shop", "kmsd-run-shop was edited")

		s.kmsd(0, "team create full --own a/ --own b/ --own c/ --own d/ --own e/ --own f/ --own g/ --own h/ --own i/")
		s.app(cli.ExitUsage, "create b --no-rights --team full", "needs the room")
		s.all(0, "team update full --remove-own i/", "app create c --no-rights --team full")
		s.kmsd(cli.ExitUsage, "team update full --own i/", "room for 8")
		for _, object := range []string{"team delete full", "team delete shop", "user delete bob", "user delete eve", "app delete a", "app delete c"} {
			s.kmsd(0, object+" --yes")
		}
		s.wantNoIdentities()
	})
}

func TestRecreatedTeamsAndApplicationsInheritNothing(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app create a --no-rights --team shop", "app create b --no-rights --team shop", "app create c --no-rights --team shop")
		s.app(0, "delete a --yes")
		s.do("iam:DetachUserPolicy", appInput{"UserName": "b", "PolicyArn": s.appPolicy("b")}, nil)
		s.do("iam:DeleteUser", appInput{"UserName": "b"}, nil)
		for _, name := range []string{"a", "b"} {
			s.app(0, "create --key shop "+name)
			s.wantRunning(false, name, members...)
			s.as(members[0], func() { s.wantDenied("iam:GetPolicy", appInput{"PolicyArn": s.appPolicy(name)}) })
		}
		s.kmsd(0, "team delete shop --yes")
		s.wantAbsent(s.app(0, "show c"), "Run by")
		s.all(0, "team create shop --no-rights --group shop", "user update bob --team shop", "app create d --no-rights --team shop")
		members[1] = s.signIn("carol", map[string]any{"groups": []string{"shop"}})
		s.app(cli.ExitFailed, "create c --no-rights --team shop", "other settings")
		s.wantRunning(true, "d", members...)
		s.wantRunning(false, "c", members...)
		s.wantAbsent(s.app(0, "show c"), "Run by")
		s.wantAbsent(s.kmsd(0, "team show shop --json", `"d"`), `"c"`)

		recreate := func() {
			s.all(0, "team delete shop --yes", "team create shop --no-rights", "user update bob --team shop")
		}
		s.wantPrinted(s.answerAfter("app update c --team shop", recreate), cli.ExitFailed, "replaced the team")
		s.wantRunning(false, "c", members[0])
	})
}

func TestLeaversAreReportedWithTheirTeamsApplications(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app "+createCheckout+" --team shop", "team create web --no-rights", "app create storefront --no-rights --team web",
			"app create nightly --no-rights", "user create eve --team shop --team web")
		key := s.firstKeyBy(members[1], "checkout")
		got := s.kmsd(0, "user block carol --yes", s.keyID(key), "run by team shop", "storefront")
		s.wantAbsent(got, "nightly")
		s.wantRunning(true, "checkout", members[0])
		s.asUserDenied(`["iam:ListUsers"]`, func() { s.kmsd(0, "user report bob", "could not be listed") })
		for _, line := range []string{
			"user report bob", "user delete bob --dry-run", "user delete bob --yes", "user update eve --remove-team shop",
			"team update shop --remove-group shop", "team delete shop --yes",
		} {
			s.wantAbsent(s.line(0, "", line, `\n +checkout +run by team shop +kmsd app revoke checkout --env-file FILE`), "storefront", "nightly")
		}
		s.wantWorking(true, key)
	})
}

func TestLeaversAreReportedWithTheApplicationsOfFormerTeams(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create bill --no-rights", "team create web --no-rights", "app create invoices --no-rights --team bill",
			"app create storefront --no-rights --team web", "user create kim --team bill --auditor", "user update kim --remove-team bill")
		for _, line := range []string{"user report kim", "user delete kim --yes"} {
			s.wantAbsent(s.line(0, "", line, `\n +invoices +run by team bill `), "storefront")
		}
	})
}

func TestReportDoesNotAskForARevocationThatWasDone(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.ownersOf("pay/")
		s.all(0, "app "+createCheckout+" --team shop", "app rotate checkout")
		var bob struct {
			ID string `xml:"User>UserId"`
		}
		s.do("iam:GetUser", appInput{"UserName": "bob"}, &bob)
		const revoke = "kmsd app revoke checkout"
		wantAsked := func(want bool, people ...string) {
			t.Helper()
			for _, person := range people {
				if got := s.kmsd(0, "user report "+person, "checkout"); strings.Contains(got.out, revoke) != want {
					t.Errorf("%s: got %+v, want a revocation: %t", person, got, want)
				}
			}
		}
		s.kmsd(0, "user delete bob --yes", revoke)
		s.app(0, "rotate checkout")
		wantAsked(true, bob.ID) // the old access key still works
		s.app(0, "revoke checkout --yes")
		wantAsked(false, bob.ID)
		s.app(0, "rotate checkout")
		wantAsked(false, bob.ID)
		s.kmsd(0, "user report --json "+bob.ID, `"revoked": true`)

		wantAsked(true, "carol")
		s.kmsd(0, "user block carol --yes", revoke, "the applications of all teams are listed")
		s.all(0, "app revoke checkout --yes", "app rotate checkout")
		wantAsked(false, bob.ID, "carol")
		s.asUserDenied(`["kmsd:ListBlockedSubjects"]`, func() { wantAsked(true, "carol") })
	})
}

func TestReportKeepsAskingIfTheLeaverKnowsAnotherCredential(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.all(0, "team create shop --no-rights", "app create job --no-rights --team shop")
		reports := map[string]string{}
		for name, line := range map[string]string{"ada": "app rotate job", "bob": "user create bob2 --team shop"} {
			s.as(s.kmsd(0, "user create "+name+" --admin --team shop"), func() { s.kmsd(0, line) })
			var user struct {
				ID string `xml:"User>UserId"`
			}
			s.do("iam:GetUser", appInput{"UserName": name}, &user)
			reports[name] = "user report " + user.ID
			s.kmsd(0, "user delete "+name+" --yes")
		}
		const revoke = "kmsd app revoke job"
		s.all(0, "app revoke job --yes", "app rotate job")
		s.wantAbsent(s.kmsd(0, reports["ada"]), revoke)
		s.kmsd(0, reports["bob"], revoke)
		s.kmsd(0, "user delete bob2 --yes") // bob may have used it until now
		s.kmsd(0, reports["bob"], revoke)
	})
}

func TestAnApplicationIsTakenBackDespiteItsLock(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app "+createCheckout+" --team shop", "team create web --no-rights", "app create later --read-secrets a/")
		dan, key := s.kmsd(0, "user create dan --team web"), s.firstKeyBy(members[0], "checkout")
		s.line(0, "yes\n", "app update checkout --team web", "shop loses it", "(?s)still work.*kmsd app revoke checkout.*kmsd app rotate checkout")
		s.app(cli.ExitUsage, "update checkout --remove-team shop", "run by the team web")
		s.app(0, "update checkout --remove-team web --dry-run")
		s.wantRunning(false, "checkout", members...)
		s.wantRunning(true, "checkout", dan)

		stopped := s.keepLocked(dan, "checkout")
		s.makeEarlier("checkout")
		s.makeEarlier("later")
		s.kmsd(cli.ExitFailed, "policy refresh --yes", "1 of 2", "--remove-team web")
		s.app(0, "update checkout --remove-team web", "still work", "kmsd app rotate")
		<-stopped
		s.wantRunning(false, "checkout", dan)
		s.wantWorking(true, key)
		s.app(0, "revoke checkout --yes")
		s.wantWorking(false, key)

		s.app(0, "update later --team web --yes")
		stopped = s.keepLocked(dan, "later")
		s.app(0, "delete later --yes")
		<-stopped
	})
}

// keepLocked adds lock tags as a member until that is refused.
func (s *appSite) keepLocked(member result, app string) <-chan struct{} {
	var client *kmsclient.Client
	s.as(member, func() { client = s.api() })
	lock := func() error {
		tags := []appInput{{"Key": "kmsd:app-lock-" + kmsclient.NewToken(), "Value": ""}}
		return client.Call(s.t.Context(), "iam:TagUser", appInput{"UserName": app, "Tags": tags}, nil)
	}
	mustWork(s.t, lock())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for lock() == nil {
			time.Sleep(30 * time.Second)
		}
	}()
	return stopped
}

func TestAppCommandsAcceptConditionalPermissions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		ada := s.kmsd(0, "user create ada --no-rights")
		for key, value := range map[string]string{"iam:ResourceTag/kmsd:app": "mine", "aws:RequestedRegion": "us-east-1", "aws:username": "ada"} {
			mine := s.app(0, "create mine --key shop")
			policy := policyOf(appInput{"Effect": "Allow", "NotAction": []string{"iam:GetUser", "iam:DeleteUser"}, "Resource": "*"},
				allowStatement("iam:*", "*", "StringEquals", key, value))
			s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "conditional", "PolicyDocument": policy}, nil)
			s.asUserDenied(`["iam:DeleteUser"]`, func() { s.app(cli.ExitRefused, "delete mine --yes", "kmsd app revoke mine") })
			s.wantWorking(true, mine)
			s.as(ada, func() {
				s.app(0, "list", "mine")
				s.app(0, "delete mine --yes")
			})
			s.wantWorking(false, mine)
		}
	})
}
