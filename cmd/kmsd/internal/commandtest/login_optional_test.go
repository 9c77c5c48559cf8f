package commandtest

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantRenewal checks that the profile has a session, and whether it gets another after an hour.
func (s *loginSite) wantRenewal(renewed bool) {
	s.t.Helper()
	s.credentials(cli.ExitOK, onlySession)
	s.age(time.Hour)
	if renewed {
		s.credentials(cli.ExitOK, onlySession)
	} else {
		s.credentials(cli.ExitFailed, "has expired")
	}
}

func (s *loginSite) wantLinks(got result, count int) {
	s.t.Helper()
	if len(signInLink.FindAllString(got.err, -1)) != count {
		s.t.Errorf("want %d sign-in links in:\n%s", count, got.err)
	}
}

func (s *loginSite) refreshToken() string {
	s.t.Helper()
	token := regexp.MustCompile(`refresh-\w+`).FindString(s.cache())
	if token == "" {
		s.t.Fatal("the profile has no refresh token")
	}
	return token
}

// refusing makes a provider answer with an error at a path, if the sign-in has one of the scopes.
func refusing(at, code string, scopes ...string) providerQuirks {
	return providerQuirks{refuse: func(path string, signIn url.Values) string {
		if path == at && slices.ContainsFunc(scopes, func(scope string) bool { return hasScope(signIn, scope) }) {
			return code
		}
		return ""
	}}
}

func TestSSOLoginAtEachProvider(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		for _, row := range fakeissuer.Providers(t) {
			t.Log(row.Name)
			s.useProvider(row)
			s.wantLinks(s.login(cli.ExitOK, "team-shop/"+row.Address, ""), 1)
			for _, flags := range []string{"", "--device"} {
				replaced := s.refreshToken()
				got := s.login(cli.ExitOK, "Saved", flags)
				survives := row.Revocation == "none"
				if s.provider.accepts(replaced) != survives || strings.Contains(got.err, "not revoked") {
					t.Errorf("want no warning, and a valid previous token: %v; got %+v", survives, got)
				}
				s.wantRenewal(true)
			}
			s.wantPrinted(s.run("logout"), cli.ExitOK, "Logged out")
		}
	})
}

func TestSSOLoginLeavesOutRefusedScopes(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.administer("sso setup --yes --client kmsd --scope openid,email,profile,groups --issuer " + s.provider.url)
		const offline = "offline_access"
		for _, c := range []struct {
			quirks         providerQuirks
			flags, omitted string
		}{
			{refusing("/auth", "invalid_scope", offline), "--scope " + offline, offline},
			{refusing("/auth", "access_denied", offline), "", offline},
			{refusing("/token", "not_allowed", offline), "", offline},
			{refusing("/token", "not_allowed", offline), "--device", offline},
			{refusing("/device", "invalid_scope", "groups"), "--device", "groups"},
			{refusing("/auth", "invalid_scope", "profile"), "", "profile"},
			{refusing("/auth", "invalid_scope", "profile", "email"), "", "email, groups, offline_access, profile"},
		} {
			s.provider.behave(c.quirks)
			s.login(cli.ExitOK, "by policy\n +Trying again without requesting "+c.omitted+", in case that is the cause\n.*Saved", c.flags)
			s.wantRenewal(!strings.Contains(c.omitted, offline))
		}

		s.provider.behave(refusing("/auth", "invalid_scope", "groups"))
		s.login(cli.ExitFailed, "invalid_scope: by policy\n$", "--scope groups")
		s.provider.behave(refusing("/auth", "access_denied", "openid"))
		s.wantLinks(s.login(cli.ExitFailed, "access_denied: by policy\n$", ""), 2)
		s.provider.behave(refusing("/token", "invalid_client", "openid"))
		s.wantLinks(s.login(cli.ExitFailed, "must be public", ""), 1)
	})
}

func TestSSOLoginAsksForConsentAfterSaving(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		strict := providerQuirks{habits: fakeissuer.Provider{RefreshToken: "consent", Revocation: "all"}}
		s.beforeConsent = func(func()) { s.provider.behave(strict) }
		for _, quirks := range []providerQuirks{strict, refusing("/auth", "consent_required", "offline_access")} {
			s.provider.behave(quirks)
			s.login(cli.ExitOK, "sign in once more.*Saved", "")
			s.wantRenewal(true)
		}
		s.wantLinks(s.login(cli.ExitOK, "no refresh token", "--no-offline-access"), 1)

		for cause, second := range map[string]providerQuirks{
			"access_denied: by policy": refusing("/auth", "access_denied", "openid"),
			"within five minutes":      {habits: fakeissuer.Provider{ConsentNeedsAdmin: true}},
			"another person":           {claims: map[string]any{"sub": "u2"}},
			"once more":                {tokens: map[string]any{"refresh_token": ""}},
		} {
			s.beforeConsent = func(func()) { s.provider.behave(second) }
			s.wantLinks(s.login(cli.ExitOK, cause+".*no refresh token.*Saved", ""), 2)
			s.wantRenewal(false)
			s.provider.behave(strict)
		}

		s.beforeConsent = func(interrupt func()) { interrupt() }
		s.login(cli.ExitOK, "no refresh token.*Saved", "")
		s.wantRenewal(false)

		s.beforeConsent = func(func()) { s.wantPrinted(s.run("logout"), cli.ExitOK, "Logged out") }
		s.login(cli.ExitOK, "ended or replaced this login", "")
		s.credentials(cli.ExitFailed, "not signed in")

		s.beforeConsent = func(func()) { s.login(cli.ExitOK, "Saved", "--device") }
		s.login(cli.ExitOK, "ended or replaced this login", "")
		s.wantRenewal(false)
	})
}

func TestSSOLoginRevokesOnlyWhatItReplaces(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.login(cli.ExitOK, "Saved", "")
		s.login(cli.ExitUsage, "not among your teams", "--team bank")
		s.wantRenewal(true)

		s.provider.behave(providerQuirks{tokens: map[string]any{"refresh_token": s.refreshToken()}})
		s.login(cli.ExitOK, "Saved", "")
		s.provider.behave(refusing("/revoke", "server_error", "openid"))
		s.wantRenewal(true)
		s.login(cli.ExitOK, "not revoked.*status 400.*Saved", "")
		s.wantRenewal(true)

		replaced := s.refreshToken()
		s.provider.behave(providerQuirks{})
		s.administer("sso setup --yes --client kmsd --issuer " + s.other.url)
		s.administer("team update shop --group shop")
		s.wantPrinted(s.runWithBrowser("yes\n", "login --sso "+s.url+" --issuer-ca "+s.other.caFile), cli.ExitOK, "Saved")
		if s.provider.accepts(replaced) {
			t.Error("the previous issuer's token is still valid")
		}

		replaced = s.refreshToken()
		root := s.server.created
		s.wantPrinted(s.runWithInput(root.AccessKeyID+" "+root.SecretAccessKey, "login", s.url), cli.ExitOK, "Saved")
		if s.other.accepts(replaced) {
			t.Error("the token is still valid after a login with an access key")
		}
	})
}

func TestSSOLoginIgnoresOptionalEndpointsWithoutHTTPS(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		plain := strings.Replace(s.provider.url, "https", "http", 1)
		s.provider.behave(providerQuirks{discovery: map[string]any{"revocation_endpoint": plain, "device_authorization_endpoint": plain}})
		s.login(cli.ExitOK, "Saved", "")
		s.wantPrinted(s.run("logout"), cli.ExitOK, "does not offer revocation over HTTPS")
	})
}

func TestSSOLoginReportsTheBrowsersFailure(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		script := filepath.Join(t.TempDir(), "browser")
		mustWork(t, os.WriteFile(script, []byte("exit $#"), 0o600))
		s.env["BROWSER"] = "sh " + script + " --new-window"
		s.login(cli.ExitOK, "open the link yourself.*exit status 2.*Saved", "")
		s.env["BROWSER"] = script + "-missing"
		s.login(cli.ExitOK, "open the link yourself.*no such file.*Saved", "")
	})
}
