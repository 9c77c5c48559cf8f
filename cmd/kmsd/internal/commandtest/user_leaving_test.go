package commandtest

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// withPeople runs a test on a site whose team "shop" may do everything.
func withPeople(t *testing.T, test func(*testing.T, *appSite)) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team create shop --policy AdministratorAccess --group a")
		test(t, s)
	})
}

// signInAs signs in as kmsd login does, with the address as the name of the session.
func (s *appSite) signInAs(subject, address string, verified bool) result {
	claims := map[string]any{
		"iss": firstIssuer, "aud": "kmsd", "sub": subject, "iat": time.Now().Unix(), "exp": time.Now().Unix() + 600,
		"groups": "a", "email": address, "email_verified": verified,
	}
	token := fakeissuer.SignJWT(s.t, map[string]any{"alg": "EdDSA", "kid": "a"}, claims, issuerKey)
	return s.session("sts:AssumeRoleWithWebIdentity", appInput{"RoleArn": s.teamRole("shop"), "RoleSessionName": address, "WebIdentityToken": token})
}

// follow runs the printed commands that begin with some words, and returns how many there were.
func (s *appSite) follow(r result, words, flags string, texts ...string) int {
	s.t.Helper()
	commands := regexp.MustCompile(`(?m)(?:^  |: )kmsd `+words+`( .*)$`).FindAllStringSubmatch(r.err, -1)
	for _, command := range commands {
		s.kmsd(0, words+" "+flags+command[1], texts...)
	}
	return len(commands)
}

func TestBlockOfAnAddressCoversItsVerifiedSubjects(t *testing.T) {
	sweep.Long(t)
	withPeople(t, func(t *testing.T, s *appSite) {
		const address = "carol@example.com"
		web := s.signInAs("web", address, true)
		terminal := s.signInAs("terminal", address, true)
		unverified := s.signInAs("-claimed", "Carol@Example.com", false)
		local := s.kmsd(0, "user create "+address+" --admin")
		s.newSecret("read", s.key)
		s.as(web, func() { s.kmsd(0, "secret get read") })
		s.as(terminal, func() { s.kmsd(0, "secret put typed"+s.valueFlag("v")) })

		s.kmsd(0, "user block --dry-run "+address, `"web"`, `"terminal"`, "typed", "UNVERIFIED")
		s.wantWorking(true, web, terminal)
		got := s.kmsd(1, "user block --yes --json "+address, "still has access")
		s.wantWorking(false, web, terminal)
		s.wantWorking(true, unverified, local)
		var report struct {
			Subjects []string
			Read     struct{ Values []admin.ValueRead }
		}
		if err := json.Unmarshal([]byte(got.out), &report); err != nil || len(report.Subjects) != 2 || len(report.Read.Values) != 2 {
			t.Errorf("got %s, %v", got.out, err)
		}
		s.follow(got, "user delete", "--yes", "-claimed")
		s.follow(got, "user block", "--yes")
		s.wantWorking(false, unverified, local)
		s.kmsd(0, "user block --yes "+address)

		ambiguous := s.kmsd(1, "user unblock "+address, "nothing was changed")
		s.wantWorking(false, s.signInAs("web", address, true))
		s.follow(ambiguous, "user unblock", "")
		s.wantWorking(true, s.signInAs("web", address, true), s.signInAs("terminal", address, true))
	})
}

func TestUnverifiedAddressIsOnlyListed(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		lee := s.signInAs("opaque", "lee@example.com", false)
		const command = "kmsd user block opaque --exact --issuer " + firstIssuer
		s.kmsd(1, "user block lee@example.com --yes", "nothing was changed", command)
		s.kmsd(1, "user delete lee@example.com --yes", command)
		s.kmsd(1, "user report lee@example.com", "kmsd user report opaque")
		s.kmsd(1, "user block lee --yes", "no call by this subject", command)
		if s.follow(s.kmsd(0, "audit search --email lee@example.com"), "audit search", "", "AssumeRoleWithWebIdentity") != 1 {
			t.Error("the search does not lead to the subject")
		}
		s.kmsd(0, "user report lee@example.com --exact --issuer "+firstIssuer, "no sign-in by this subject")
		target := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		s.kmsd(1, "user block lee@example.com --dry-run"+target, command+target+"\n")
		got := s.kmsd(1, "user block lee@example.com --exact --yes", "still has access")
		s.wantWorking(true, lee)
		s.follow(got, "user block", "--yes")
		s.wantWorking(false, lee)
		s.kmsd(0, "audit search --subject opaque --refused", "DescribeKey", "UnrecognizedClient")
	})
}

func TestBlockOfASubjectInAnotherCaseFails(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		lee := s.signInAs("7f3a-bb20", "lee@example.com", true)
		got := s.kmsd(1, "user block 7F3A-BB20 --yes", "the block is stored", "kmsd user block 7f3a-bb20")
		s.wantWorking(true, lee)
		s.wantWorking(false, s.signInAs("7F3A-BB20", "other@example.com", true))
		s.follow(got, "user block", "--yes")
		s.wantWorking(false, lee)
		s.kmsd(0, "user block 7F3A-BB20 --yes")

		twin := s.signInAs("Ab", "ann@example.com", true)
		s.signInAs("aB", "abe@example.com", true)
		s.kmsd(0, "user block aB --yes", "kmsd user block Ab")
		s.wantWorking(true, twin)
	})
}

func TestBlockSaysThatItCoversOneAccount(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "user block u1 --yes", "covers only the account "+s.account)
		s.wantWorking(false, s.signInAs("u1", "carol@example.com", true))
		s.useNewAccount()
		s.kmsd(0, "team create shop --key shop --group a --audience kmsd --issuer "+firstIssuer)
		s.wantWorking(true, s.signInAs("u1", "carol@example.com", true))
	})
}

func TestReportNamesPendingDeletions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		kept := s.newKey("kept", appInput{})
		s.newSecret("doomed", "")
		s.newSecret("saved", "")
		s.as(s.kmsd(0, "user create bob --admin"), func() {
			s.all(0, "key delete shop --yes", "key delete kept --yes", "secret delete doomed --yes", "secret delete saved --yes")
		})
		s.all(0, "key undelete kept", "secret undelete saved")
		got := s.kmsd(0, "user delete bob --yes", "kmsd key undelete", path.Base(s.key), "kmsd secret undelete", "doomed")
		s.wantAbsent(got, path.Base(kept), "saved")
		s.all(0, "key undelete shop", "secret undelete doomed")
		s.wantAbsent(s.kmsd(0, "user report "+regexp.MustCompile(`AIDA\w+`).FindString(got.err)), "pending deletion")
	})
}

func TestReportNeedsNoStepForAShare(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.kmsd(0, "user create bob --no-rights")
		s.kmsd(0, "key share shop --user bob")
		s.wantWorking(true, bob)
		s.wantAbsent(s.kmsd(0, "user delete bob --yes", "share with them ends", s.key), "Remove them")
		s.wantWorking(false, bob, s.kmsd(0, "user create bob --no-rights"))
	})
}

func TestBlockNeverDeletesALocalUser(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		bob := s.kmsd(0, "user create bob --admin")
		s.kmsd(1, "user block bob --yes", "kmsd user delete bob")
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.kmsd(1, "user block Bob --yes", "kmsd user delete bob") })
		s.wantWorking(true, bob)
		s.wantWorking(false, s.signInAs("bob", "new@example.com", false))
	})
}

func TestReportBeforeAndAfterADeletion(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		ada := s.kmsd(0, "user create ada --admin")
		s.as(ada, func() {
			s.kmsd(0, "secret put typed"+s.valueFlag("v"))
			s.kmsd(0, "secret put rotated"+s.valueFlag("v"))
			s.kmsd(0, "secret rotate rotated --every 30d")
			s.line(0, "text", "encrypt --raw --key shop")
		})
		want := []string{"typed", "alias/shop", "fails without them", "secret:rotated"}
		s.kmsd(0, "user delete ada --dry-run", want...)
		s.kmsd(0, "user report ada", want...)
		s.wantWorking(true, ada)
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.kmsd(3, "user delete ada --dry-run") })
		got := s.kmsd(0, "user delete ada --yes", want...)
		s.wantAbsent(got, "continues")
		s.kmsd(0, "user create ada --admin")
		s.wantAbsent(s.kmsd(0, "user report ada"), want...)
		if s.follow(got, "user report", "", want...) != 1 {
			t.Error("the report cannot be repeated")
		}
	})
}

func TestReportNamesWhatAdmitsASubjectByName(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		const byAddress = " --key shop --issuer " + firstIssuer + " --audience kmsd --groups-claim email --group "
		s.all(0, "team create hers"+byAddress+"carol@example.com", "team create his"+byAddress+"bob@example.com", "user create carol --auditor")
		s.signInAs("u1", "carol@example.com", true)
		session := "arn:aws:sts::" + s.account + ":assumed-role/team-shop/carol@example.com"
		s.do("kms:CreateGrant", appInput{"KeyId": s.key, "GranteePrincipal": session, "Operations": []string{"Decrypt"}}, nil)
		s.newSecret("db", s.key)
		policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"secretsmanager:*","Resource":"*","Principal":{"AWS":"` + session + `"}}}`
		s.do("secretsmanager:PutResourcePolicy", appInput{"SecretId": "db", "ResourcePolicy": policy}, nil)
		got := s.kmsd(0, "user block u1 --yes", "--remove-group", "team-hers", "role sessions", s.key, "secret:db", "kmsd user delete carol")
		s.wantAbsent(got, "team-his", "no sign-in")
	})
}

func TestLeavingRevokesEvenIfTheReportFails(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		failing := " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			r.URL.Path = strings.Replace(r.URL.Path, "/v1/people/report", "/v1/unknown", 1)
			node.ServeHTTP(w, r)
		})
		for command, credential := range map[string]result{
			"user delete bob":              s.kmsd(0, "user create bob --admin"),
			"user block carol@example.com": s.signInAs("u1", "carol@example.com", true),
		} {
			secret := rand.Text()
			s.as(credential, func() { s.kmsd(0, "secret put "+secret+s.valueFlag("v")) })
			got := s.kmsd(0, command+" --yes"+failing, "could not be listed in full")
			s.wantWorking(false, credential)
			got.err = strings.ReplaceAll(got.err, failing, "")
			if s.follow(got, "user report", "", secret) != 1 {
				t.Errorf("%s prints no command for the report", command)
			}
		}
	})
}

func TestRevocationPrecedesEverySearch(t *testing.T) {
	withPeople(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "user create bob --admin")
		for command, revocation := range map[string]string{"user delete bob": "DeleteUser", "user block u1": "blocked-subjects"} {
			var calls []string
			proxy := s.proxyThrough(func(call string, node http.Handler, w http.ResponseWriter, r *http.Request) {
				calls = append(calls, call+" "+r.URL.Path)
				node.ServeHTTP(w, r)
			})
			s.kmsd(0, command+" --yes --endpoint "+proxy)
			if before, _, searched := strings.Cut(strings.Join(calls, "\n"), "/v1/people/"); !searched || !strings.Contains(before, revocation) {
				t.Errorf("%s made the calls %q", command, calls)
			}
		}
	})
}

func TestDeletionNamesTheLastTeamsIfTheNodeCannotSearch(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.all(0, "team create shop --no-rights", "team create web --no-rights", "user create bob --team shop",
			"app create checkout --no-rights --team shop", "app create blog --no-rights --team web")
		proxy := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/people/report" {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			node.ServeHTTP(w, r)
		})
		s.wantAbsent(s.kmsd(0, "user delete bob --yes --endpoint "+proxy, "checkout", "If they left a team earlier"), "blog")
	})
}
