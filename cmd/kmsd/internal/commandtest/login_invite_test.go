package commandtest

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/invitation"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestInvitationWorksOnce(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		s.kmsd(0, "user show bob", "invited")
		s.kmsd(1, "user create bob --team shop --invite", "is complete")
		bob.mustAccept()
		bob.wantOnlySavedKey()
		s.wantWorking(false, bob.invitedKey())
		bob.wantPrinted(bob.run("whoami", "--json"), 0, `"region": \{\s*"value": "`+testRegion)
		bob.wantPrinted(bob.run("key", "list"), 0, "alias/shop")

		bob.wantPrinted(bob.onAnotherLaptop().accept(), cli.ExitRefused, "If you did not use it, tell your administrator")
		saved := bob.savedKey()
		bob.mustAccept()
		s.wantWorking(true, saved)
	})
}

func TestInvitationVouchesOnlyForItsCAAndUser(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		for want, change := range map[string]func(*invitation.Invitation){
			"not the invitation's":    func(i *invitation.Invitation) { i.Fingerprints = []string{strings.Repeat("0", 64)} },
			"pass that with --finger": func(i *invitation.Invitation) { i.Fingerprints = nil },
			"was changed":             func(i *invitation.Invitation) { i.User += "2" },
		} {
			i, _ := invitation.Parse(bob.word)
			change(i)
			if got := bob.runWithInput(i.Word(), "login", bob.url); got.code == 0 || !strings.Contains(got.err, want) {
				t.Errorf("got %+v, want %q", got, want)
			}
		}
		bob.wantPrinted(bob.runWithInput(bob.word[:80], "login", bob.url), cli.ExitUsage, "incomplete or damaged")
		s.wantAbsent(bob.wantPrinted(bob.run("login", bob.url, bob.word), cli.ExitUsage, "login URL < FILE"), bob.word[20:40])
		s.as(bob.invitedKey(), func() {
			mustWork(t, s.api().Call(t.Context(), "iam:CreateAccessKey", appInput{"UserName": "bob"}, nil))
		})
		bob.wantPrinted(bob.accept(), cli.ExitOK, "was used to create the access key AKIA.*tell your administrator")
		bob.wantOnlySavedKey()
	})
}

func TestInvitationExpires(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob, eve := s.invite("bob"), s.invite("eve")
		eve.mustAccept()
		yesterday := time.Now().Add(-24 * time.Hour).UTC().Format(time.RFC3339)
		for _, name := range []string{"bob", "eve"} { // a week of virtual time would cost minutes
			var out struct{ PolicyDocument string }
			s.do("iam:GetUserPolicy", appInput{"UserName": name, "PolicyName": "kmsd-person"}, &out)
			date := regexp.MustCompile(`2000-01-08T[^Z]+Z`)
			text, _ := url.PathUnescape(out.PolicyDocument)
			s.do("iam:PutUserPolicy", appInput{"UserName": name, "PolicyName": "kmsd-person", "PolicyDocument": date.ReplaceAllString(text, yesterday)}, nil)
		}
		s.do("iam:TagUser", appInput{"UserName": "bob", "Tags": []appInput{{"Key": invitation.Tag, "Value": yesterday}}}, nil)
		i, _ := invitation.Parse(bob.word)
		i.Expires = time.Now().Add(-24 * time.Hour)
		bob.word = i.Word()

		bob.wantPrinted(bob.accept(), cli.ExitRefused, "has expired.*kmsd user rotate bob --invite")
		s.wantWorking(false, bob.invitedKey())
		s.as(bob.invitedKey(), func() {
			s.wantDenied("iam:UntagUser", appInput{"UserName": "bob", "TagKeys": []string{invitation.Tag}})
		})
		s.kmsd(0, "user show bob", "expired")
		eve.wantOnlySavedKey()

		ordinary := s.kmsd(0, "user rotate bob", "Ended the invitation")
		s.wantWorking(true, ordinary)
		s.wantWorking(false, bob.invitedKey())
	})
}

func TestLoginRotate(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		bob.wantPrinted(bob.run("login", "--rotate"), cli.ExitUsage, "has no access key")
		bob.mustAccept()
		old := bob.savedKey()
		bob.env["AWS_PROFILE"] = "prod"
		bob.wantPrinted(bob.run("login", "--rotate"), cli.ExitUsage, "AWS_PROFILE selects")
		bob.env["AWS_PROFILE"] = "kmsd"
		bob.wantPrinted(bob.run("login", "--rotate"), 0, "Replaced the access key")
		bob.wantOnlySavedKey()
		s.wantWorking(false, old)

		second := s.kmsd(0, "user rotate bob")
		s.wantWorking(true, second)
		time.Sleep(5 * time.Minute) // until its use is recorded
		bob.wantPrinted(bob.run("login", "--rotate"), cli.ExitUsage, "also deletes your other access key.*--yes")
		s.wantWorking(true, second, bob.savedKey())
		bob.wantPrinted(bob.runWithInput(second.out, "login", bob.url), 0, "Saved") // the same principal needs no question
		bob.wantPrinted(bob.run("login", "--rotate", "--yes"), 0, "Replaced")
		bob.wantOnlySavedKey()
		s.kmsd(1, "user rotate bob --finish --yes", "kmsd user delete bob")

		root := bob.credential(s.created.AccessKeyID, s.created.SecretAccessKey)
		for want, key := range map[string]result{
			"only a person's": root, "kmsd app rotate job": s.app(0, "create job --key shop"),
			"kmsd user rotate ada --invite": s.kmsd(0, "user create ada --team shop"),
		} {
			bob.wantPrinted(bob.runWithInput(key.out, "login", bob.url), cli.ExitUsage, "will lose its aws_access_key_id")
			bob.wantPrinted(bob.runWithInput(key.out, "login", bob.url, "--yes"), 0, "Saved")
			if got := bob.run("login", "--rotate"); got.code == 0 || !strings.Contains(got.err, want) {
				t.Errorf("got %+v, want %q", got, want)
			}
			s.wantWorking(true, key)
		}
	})
}

func TestInterruptedLoginIsRepeated(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		interrupt := func(cancel func()) { cancel() }
		number, reached := int32(0), true
		for reached {
			number++
			bob := s.invite(fmt.Sprint("bob", number))
			_, reached = bob.runUntil(number, interrupt, bob.word, "login", bob.url)
			bob.mustAccept()
			bob.wantOnlySavedKey()
			s.wantWorking(false, bob.invitedKey())

			old := bob.savedKey()
			bob.runUntil(number, interrupt, "", "login", "--rotate")
			s.wantWorking(true, bob.savedKey())
			bob.wantPrinted(bob.run("login", "--rotate", "--yes"), 0, "Replaced")
			bob.wantOnlySavedKey()
			s.wantWorking(false, old)
		}
		if number < 7 {
			t.Errorf("a login was interrupted at only %d points", number-1)
		}
	})
}

func TestOnlyOneOfTwoAcceptancesSucceeds(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for number, reached := int32(1), true; reached; number++ {
			bob := s.invite(fmt.Sprint("bob", number))
			thief := bob.onAnotherLaptop()
			thiefCode := -1
			var code int
			code, reached = bob.runUntil(number, func(func()) { thiefCode = thief.accept().code }, bob.word, "login", bob.url)
			winner := map[bool]*invitee{true: bob, false: thief}[code == 0]
			if (code == 0) == (thiefCode == 0) {
				t.Fatalf("before connection %d: the exit codes are %d and %d", number, code, thiefCode)
			}
			winner.wantOnlySavedKey()
		}
	})
}

func TestAPersonManagesOnlyTheirOwnKeysAndOnlyWithAKey(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		s.invite("eve")
		follower := s.joined()
		time.Sleep(time.Minute)
		s.asRoot()
		bob.url = "https://" + follower.api
		bob.mustAccept()
		self := appInput{"UserName": "bob"}
		s.as(bob.savedKey(), func() {
			s.wantDenied("iam:CreateAccessKey", appInput{"UserName": "eve"})
			s.wantDenied("iam:ListAccessKeys", appInput{"UserName": "eve"})
			s.wantDenied("iam:UntagUser", appInput{"UserName": "eve", "TagKeys": []string{invitation.Tag}})
			s.wantDenied("iam:UntagUser", appInput{"UserName": "bob", "TagKeys": []string{"kmsd:user"}})
			s.wantDenied("iam:TagUser", appInput{"UserName": "bob", "Tags": []appInput{{"Key": "a", "Value": "b"}}})
			s.wantDenied("iam:DeleteUserPolicy", appInput{"UserName": "bob", "PolicyName": "kmsd-person"})
			session := s.consoleSession()
			s.wantWorking(true, session)
			s.as(session, func() { s.wantDenied("iam:CreateAccessKey", self) })
		})
	})
}

// consoleSession opens the link of kmsd console, and returns its credentials as if a command had printed them.
func (s *appSite) consoleSession() result {
	url := s.env["AWS_ENDPOINT_URL"]
	token := regexp.MustCompile(`signin=([\w-]+)`).FindStringSubmatch(s.kmsd(0, "console").out)[1]
	status, body := browse(s.t, s.https(s.created.CAFile), "POST", url+"/v1/console/login", `{"token":"`+token+`"}`)
	field := func(name string) string {
		return string(regexp.MustCompile(`(?i)"` + name + `":"([^"]+)"`).FindSubmatch(body)[1])
	}
	if status != http.StatusOK {
		s.t.Fatalf("got %d %s", status, body)
	}
	return result{out: fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nAWS_SESSION_TOKEN=%s\nAWS_ENDPOINT_URL=%s\nAWS_CA_BUNDLE=%s\nAWS_REGION=%s\n",
		field("accessKeyId"), field("secretAccessKey"), field("sessionToken"), url, s.created.CAFile, testRegion)}
}

func TestANewInvitationEndsAThiefWhoKeepsSwapping(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		thief := s.invite("bob")
		thief.mustAccept()
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				case <-time.After(10 * time.Millisecond):
					thief.run("login", "--rotate", "--yes")
				}
			}
		}()
		s.kmsd(cli.ExitUsage, "user rotate bob --invite", "not confirmed")
		var out testtext.Buffer
		p := s.process(&out, io.Discard)
		p.Network = distantNetwork{p.Network}
		code := run(t.Context(), strings.Fields("user rotate bob --invite --yes"), p)
		close(stop)
		<-stopped
		if code != 0 {
			t.Fatalf("the exit code is %d", code)
		}
		s.wantWorking(false, thief.savedKey())
		bob := thief.onAnotherLaptop()
		bob.word = string(out.Bytes())
		bob.mustAccept()
		bob.wantOnlySavedKey()
	})
}

func TestRotateRepairsAnInterruptedInvitation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		old := s.kmsd(0, "user create ada --admin")
		s.asUserDenied(`["iam:CreateAccessKey", "iam:ListAccessKeys"]`, func() { s.kmsd(cli.ExitRefused, "user rotate ada --invite --yes", "Repeat") })
		s.wantWorking(false, old)
		s.wantWorking(true, s.kmsd(0, "user rotate ada"))
		s.wantWorking(false, old)
	})
}

func TestAFirstInvitationAsksAndWarnsOfNothing(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "user create ada --exact --auditor", "user create eve --exact --auditor", "user create joe --auditor")
		invited := s.kmsd(0, "user rotate ada --invite", "Invited ada")
		s.wantAbsent(invited, "Continue?", "old access key", "stolen")
		ada := &invitee{s.newLaptop(), s, "ada", s.env["AWS_ENDPOINT_URL"], invited.out}
		ada.mustAccept()
		s.kmsd(cli.ExitUsage, "user rotate ada --invite", "not confirmed")
		s.wantWorking(true, ada.savedKey())

		s.do("iam:CreateAccessKey", appInput{"UserName": "eve"}, nil)
		s.kmsd(cli.ExitUsage, "user rotate eve --invite", "not confirmed")

		id := regexp.MustCompile(`AKIA\w+`).FindString(s.kmsd(0, "user show joe").out)
		s.do("iam:DeleteAccessKey", appInput{"UserName": "joe", "AccessKeyId": id}, nil)
		s.kmsd(0, "user rotate joe --invite --yes", "old access key")
	})
}

func TestAnInvitationConvertsAStoredUser(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		old := s.kmsd(0, "user create ada --admin")
		s.wantAbsent(s.kmsd(0, "user show ada"), "kmsd-person")
		s.as(old, func() { s.kmsd(cli.ExitUsage, "user rotate ada --invite --yes", "your own access") })
		ada := &invitee{s.newLaptop(), s, "ada", s.env["AWS_ENDPOINT_URL"], s.kmsd(0, "user rotate ada --invite --yes").out}
		s.wantWorking(false, old)
		ada.mustAccept()
		ada.wantOnlySavedKey()
		s.kmsd(0, "user create eve --admin --invite --json", "whoever intercepts", `"invitation": "kmsd-invite-`)
		s.kmsd(0, "user delete ada --yes")
		s.wantWorking(false, ada.savedKey())
	})
}
