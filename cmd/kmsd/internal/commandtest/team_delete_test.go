package commandtest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// keyOnlyOf returns a new key whose policy has nothing but shares for some administrators.
func (s *appSite) keyOnlyOf(name, holders string) string {
	key := s.newKey(name, appInput{})
	s.line(0, "", "key share "+name+" --admin "+holders)
	var stored struct{ Policy string }
	s.do("kms:GetKeyPolicy", appInput{"KeyId": key}, &stored)
	withoutRoot := strings.Replace(stored.Policy, `"kms:*"`, `"kms:DescribeKey"`, 1)
	s.do("kms:PutKeyPolicy", appInput{"KeyId": key, "Policy": withoutRoot, "BypassPolicyLockoutSafetyCheck": true}, nil)
	return key
}

// administers reports whether any of the credentials can change a key.
func (s *appSite) administers(key string, credentials ...result) (ok bool) {
	for _, r := range credentials {
		s.as(r, func() { ok = ok || s.api().Call(s.t.Context(), "kms:EnableKey", appInput{"KeyId": key}, nil) == nil })
	}
	return ok
}

func TestDeletionNamesTheKeysThatItLeavesWithoutAnAdministrator(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --no-rights", "team create web --no-rights")
		everyone := []result{
			s.kmsd(0, "user create ada --admin"), s.kmsd(0, "user create bob --team pay"), s.kmsd(0, "user create dan --team web"),
			s.app(0, "create job --no-rights"),
		}
		s.line(0, "", "key share shop --admin --team pay --app job")
		keys := []string{
			s.key, s.keyOnlyOf("a", "--team pay"), s.keyOnlyOf("b", "--team pay --team web"), s.keyOnlyOf("c", "--team pay --app job"),
			s.keyOnlyOf("d", "--team web --user dan"),
		}
		s.kmsd(2, "team delete pay", keys[1], "Nobody else can change the key's policy", "not confirmed")
		lost := 0
		for _, command := range []string{"team delete pay", "app delete job", "team delete web", "user delete dan"} {
			var administered []string
			for _, key := range keys {
				if s.administers(key, everyone...) {
					administered = append(administered, key)
				}
			}
			got := s.kmsd(0, command+" --yes")
			_, warning, _ := strings.Cut(got.err+got.out, "Nobody else can change")
			for _, key := range administered {
				isLost := !s.administers(key, everyone...)
				if isLost != strings.Contains(warning, key) {
					t.Errorf("%s: %s is lost: %t, but got %+v", command, key, isLost, got)
				}
				if isLost {
					lost++
				}
			}
		}
		if lost != 4 {
			t.Errorf("%d keys lost their administrators, want 4", lost)
		}
	})
}

func TestUserDeleteWarnsOfAKeyThatOnlyTheyManage(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.all(0, "user create ada --no-rights", "user create bob --no-rights", "user create dan --no-rights")
		const lockout = "Nobody else can change the key's policy"
		for _, name := range []string{"ada", "bob"} {
			only := `{"Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*","Principal":{"AWS":"arn:aws:iam::` + s.account + `:user/kmsd-user/` + name + `"}}}`
			key := s.newKey(name, appInput{})
			s.do("kms:PutKeyPolicy", appInput{"KeyId": key, "Policy": only, "BypassPolicyLockoutSafetyCheck": true}, nil)
			s.kmsd(2, "user delete "+name, lockout, key, "not confirmed")
		}
		s.wantAbsent(s.kmsd(2, "user delete dan"), lockout)
		s.kmsd(0, "user delete ada --yes", lockout)
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.line(0, "yes\n", "user delete bob", "could not check for keys", "Deleted the user bob") })
	})
}

func TestTeamDeleteNamesTheRotationsThatFailAfterIt(t *testing.T) {
	sweep.Long(t)
	withPeople(t, func(t *testing.T, s *appSite) {
		schedulers := map[string]result{
			"session": s.signInAs("u1", "carol@example.com", true),
			"member":  s.kmsd(0, "user create bob --team shop"),
			"other":   s.kmsd(0, "user create ada --admin"),
		}
		for name, scheduler := range schedulers {
			s.newSecret(name, s.key)
			s.as(scheduler, func() { s.line(0, "", "secret rotate "+name+" --every 4h") })
		}
		values := map[string]string{}
		for name := range schedulers {
			values[name] = s.kmsd(0, "secret get "+name).out
		}
		got := s.kmsd(0, "team delete shop --yes", "acts with their rights", "acts with a member's rights")
		s.stop()
		time.Sleep(4 * time.Hour)
		s.serve()
		s.env["AWS_ENDPOINT_URL"] = "https://" + s.testNode.api
		time.Sleep(lease.Uptime + time.Minute) // until a single node trusts its clock
		for name, before := range values {
			failed := s.kmsd(0, "secret get "+name).out == before
			if failed != strings.Contains(got.err, ":secret:"+name) || failed == (name == "other") {
				t.Errorf("the rotation of %s has failed: %t, and got %+v", name, failed, got)
			}
		}
	})
}

func TestDeletionDoesNotDependOnItsCheck(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create a --key shop", "team create b --key shop", "team create c --key shop")
		if got := s.kmsd(0, "team delete c --yes"); got.err != "Deleted the team c.\n" {
			t.Errorf("got %+v", got)
		}
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.kmsd(0, "team delete a --yes", "could not check for keys") })
		s.asUserDenied(`["kms:ListKeys"]`, func() { s.kmsd(0, "team delete b --yes", "you may not list or read") })
		hanging := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/people/report" {
				<-r.Context().Done()
				return
			}
			node.ServeHTTP(w, r)
		})
		app := s.app(0, "create shop --key shop")
		s.app(0, "delete shop --yes --endpoint "+hanging, "could not check for keys")
		s.wantWorking(false, app)
		s.kmsd(0, "team list --json", "[]")
	})
}
