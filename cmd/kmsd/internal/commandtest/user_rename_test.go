package commandtest

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// storeEarlierPersonPolicy gives an invited user the policy that names them by ARN.
func (s *appSite) storeEarlierPersonPolicy(name string) {
	text := strings.ReplaceAll(s.editionText("person-2"), "/bob", "/"+name)
	s.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": "kmsd-person", "PolicyDocument": text}, nil)
}

func TestSwappedUsersManageOnlyTheirOwnKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		earlier, newer := s.invite("bob"), s.invite("ann")
		s.storeEarlierPersonPolicy("bob")
		for _, person := range []*invitee{earlier, newer} {
			person.mustAccept()
			person.wantPrinted(person.run("login", "--rotate"), 0, "")
			person.wantOnlySavedKey()
		}
		for _, names := range [][2]string{{"bob", "other"}, {"ann", "bob"}, {"other", "ann"}} {
			s.do("iam:UpdateUser", appInput{"UserName": names[0], "NewUserName": names[1]}, nil)
		}
		s.as(earlier.savedKey(), func() { s.wantDenied("iam:CreateAccessKey", appInput{"UserName": "bob"}) })
		old := newer.savedKey()
		s.as(old, func() {
			s.wantDenied("iam:CreateAccessKey", appInput{"UserName": "ann"})
			s.wantDenied("iam:ListGroupsForUser", appInput{"UserName": "ann"})
			s.wantDenied("iam:UntagUser", appInput{"UserName": "ann", "TagKeys": []string{invitation.Tag}})
		})
		newer.wantPrinted(newer.run("login", "--rotate"), 0, "")
		s.wantWorking(true, newer.savedKey(), earlier.savedKey())
		s.wantWorking(false, old)
	})
}

func TestRenamedUserCannotManageTheSuccessorsKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		s.storeEarlierPersonPolicy("bob")
		leader := bob.url
		follower := "https://" + s.joined().api
		time.Sleep(time.Minute)
		s.asRoot()
		bob.mustAccept()
		var session result
		s.as(bob.savedKey(), func() { session = s.consoleSession() })
		s.do("iam:UpdateUser", appInput{"UserName": "bob", "NewUserName": "robert"}, nil)
		successor := s.kmsd(0, "user create bob --admin")
		keyID := s.exportsOf(successor)["AWS_ACCESS_KEY_ID"]
		arn := "arn:aws:iam::" + s.account + ":user/kmsd-user/bob"

		wantNoAccess := func() {
			for _, endpoint := range []string{leader, follower} {
				s.env["AWS_ENDPOINT_URL"] = endpoint
				s.wantDenied("iam:GetAccessKeyLastUsed", appInput{"AccessKeyId": keyID})
				for _, name := range []string{"bob", "BOB"} {
					s.wantDenied("iam:CreateAccessKey", appInput{"UserName": name})
					s.wantDenied("iam:ListAccessKeys", appInput{"UserName": name})
					s.wantDenied("iam:DeleteAccessKey", appInput{"UserName": name, "AccessKeyId": keyID})
				}
			}
		}
		s.as(session, wantNoAccess)
		s.as(bob.savedKey(), wantNoAccess)
		s.as(bob.savedKey(), func() {
			checks := []admin.AccessCheck{{Action: "iam:CreateAccessKey", Resource: &arn}}
			out, err := s.api().Do(t.Context(), admin.CheckAccess, &admin.CheckAccessRequest{Checks: checks})
			mustWork(t, err)
			if got := out.Results[0].Decision; got != "denied" {
				t.Errorf("the check answers %s", got)
			}
		})
		s.wantAbsent(s.kmsd(0, "explain --who iam:CreateAccessKey "+arn), "robert")
		for _, move := range [][2]string{{"robert", "/former/"}, {"bob", "/KMSD-USER/"}, {"bob", "/kmsd-user/bob/"}} {
			s.do("iam:UpdateUser", appInput{"UserName": move[0], "NewPath": move[1]}, nil)
			s.as(bob.savedKey(), wantNoAccess)
		}
		s.wantWorking(true, successor)
	})
}

func TestRenamedUserCanBeInvitedAgain(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.invite("bob").mustAccept()
		s.storeEarlierPersonPolicy("bob")
		s.do("iam:UpdateUser", appInput{"UserName": "bob", "NewUserName": "robert"}, nil)
		s.invite("bob")
		s.kmsd(cli.ExitFailed, "user rotate robert --invite --yes", "aws iam tag-user --user-name robert --tags Key=kmsd:user,Value=robert")
		s.do("iam:TagUser", appInput{"UserName": "robert", "Tags": []appInput{{"Key": "kmsd:user", "Value": "robert"}}}, nil)
		robert := &invitee{s.newLaptop(), s, "robert", s.env["AWS_ENDPOINT_URL"], s.kmsd(0, "user rotate robert --invite --yes").out}
		robert.mustAccept()
		s.as(robert.savedKey(), func() {
			s.wantDenied("iam:UntagUser", appInput{"UserName": "bob", "TagKeys": []string{invitation.Tag}})
			s.wantDenied("iam:ListGroupsForUser", appInput{"UserName": "bob"})
		})
	})
}

func TestSignedByAccessKeyIsAbsentOnlyForOtherPeople(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "user create eve --no-rights", "app create job --no-rights")
		s.do("iam:CreateUser", appInput{"UserName": "similar", "Path": "/a:user/kmsd-user/"}, nil)
		ada := s.kmsd(0, "user create ada --no-rights")
		policy := policyOf(allowStatement("*", "*", "Bool", "kmsd:SignedByAccessKey", "true"))
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "signed", "PolicyDocument": policy}, nil)
		s.wantWorking(true, ada)
		s.as(ada, func() {
			for _, in := range []appInput{{}, {"UserName": "ADA"}, {"UserName": "job"}, {"UserName": "similar"}} {
				mustWork(t, s.api().Call(t.Context(), "iam:ListAccessKeys", in, nil))
			}
			mustWork(t, s.api().Call(t.Context(), "iam:ListUsers", appInput{"PathPrefix": "/kmsd-user/"}, nil))
			s.wantDenied("iam:ListAccessKeys", appInput{"UserName": "eve"})
		})
	})
}
