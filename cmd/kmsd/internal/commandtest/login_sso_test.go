package commandtest

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// onlySession matches the output of kmsd credentials without a warning.
const onlySession = `^\{\s+"Version": 1,\s+"AccessKeyId": "ASIA`

func TestSSOLoginSavesNothingAfterAFailure(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		type members = map[string]any
		plain := strings.Replace(s.provider.url, "https", "http", 1)
		for _, c := range []struct {
			quirks         providerQuirks
			flags, pattern string
		}{
			{providerQuirks{discovery: members{"issuer": s.provider.url + "/"}}, "", "calls itself"},
			{providerQuirks{discovery: members{"authorization_endpoint": plain}}, "", "must start with https"},
			{providerQuirks{discovery: members{"token_endpoint": plain}}, "", "must start with https"},
			{providerQuirks{discovery: members{"device_authorization_endpoint": plain}}, "--device", "does not offer the device flow over HTTPS"},
			{providerQuirks{discovery: members{"device_authorization_endpoint": ""}}, "--device", "does not offer the device flow"},
			{providerQuirks{device: members{"verification_uri": plain}}, "--device", "must start with https"},
			{providerQuirks{}, "--client kmsd --issuer " + plain, "must start with https"},
			{providerQuirks{}, "--client kmsd --issuer " + s.url, "unknown CA.*--issuer-ca"}, // it has the cluster's CA
			{providerQuirks{redirect: url.Values{"state": {"other"}}}, "", "within five minutes.*--no-offline-access"},
			{providerQuirks{redirect: url.Values{"iss": {s.other.url}}}, "", "at another issuer"},
			{providerQuirks{redirect: url.Values{"error": {"invalid_scope"}, "error_description": {"a\n\x1bb"}}}, "", `invalid_scope: a[^\n\x1b]+b\n$`},
			{providerQuirks{tokens: members{"error": "invalid_request", "error_description": "AADSTS9002327"}}, "", "keep one registration"},
			{providerQuirks{tokens: members{"id_token": nil}}, "", "no ID token"},
			{providerQuirks{tokens: members{"id_token": "a.b.c"}}, "", "malformed"},
			{providerQuirks{claims: members{"nonce": "other"}}, "", "for another sign-in"},
			{providerQuirks{claims: members{"aud": "other"}}, "", "for another client"},
			{providerQuirks{status: http.StatusTemporaryRedirect}, "", "HTTP status 307"},
		} {
			s.provider.behave(c.quirks)
			s.login(cli.ExitFailed, c.pattern, c.flags)
		}
		s.provider.behave(providerQuirks{claims: members{"groups": nil}})
		s.login(cli.ExitRefused, `in no team.*subject "u1" and no claim "groups"`, "")
		s.provider.behave(providerQuirks{})
		s.login(cli.ExitUsage, `not among your teams: shop\n`, "--team bank")
		s.login(cli.ExitRefused, `subject "u1" and the groups \["shop"\]`, "--role arn:aws:iam::"+s.server.created.Account+":role/kmsd-team/team-bank")
		s.login(cli.ExitUsage, "not a Region", "--region [a]")
		s.login(cli.ExitUsage, "requires --client", "--issuer "+s.provider.url)
		s.wantPrinted(s.run("login", s.url, "--device"), cli.ExitUsage, "require --sso")
		s.wantPrinted(s.run("login", "http://kms.invalid", "--sso"), cli.ExitUsage, "starts with https")

		occupant, err := s.host.Network.Listen("127.0.0.1:9499")
		mustWork(t, err)
		defer occupant.Close()
		s.login(cli.ExitFailed, "already in use.*--port", "")
		if files, _ := os.ReadDir(s.env["HOME"]); len(files) > 0 {
			t.Errorf("failed logins have written %v", files)
		}
		s.login(cli.ExitOK, `assumed-role/team-shop/ada.o-neil@example.com`, "--port 9498")
		s.login(cli.ExitOK, "enter the code ABCD", "--device")
	})
}

func TestSSOLoginPinsTheProviderAndKeepsTheTeam(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		again := "login " + s.url + " --sso"
		s.provider.behave(providerQuirks{claims: map[string]any{"groups": []string{"shop", "bank"}}})
		s.wantPrinted(s.runWithBrowser("", again+" --ca-bundle "+s.server.created.CAFile), cli.ExitUsage, s.url+".*"+s.provider.url+`.*"kmsd".*not confirmed`)
		s.provider.wantCalls(nil)
		s.login(cli.ExitUsage, "--team with one of bank, shop", "")
		s.login(cli.ExitOK, "team-shop/", "--team shop")
		s.login(cli.ExitOK, "team-bank/", "--team bank --profile bank --client kmsd --issuer "+s.provider.url+" --account "+s.server.created.Account)
		s.wantPrinted(s.runWithBrowser("", again), cli.ExitOK, "team-shop/")

		s.administer("sso setup --yes --client kmsd --cli-client terminal --issuer " + s.provider.url)
		s.login(cli.ExitUsage, `has changed.*"kmsd".*"terminal".*not confirmed`, "")
		s.administer("sso setup --yes --client kmsd --issuer " + s.other.url)
		s.login(cli.ExitUsage, "has changed.*"+s.other.url+".*not confirmed", "")
		s.age(time.Hour)
		s.credentials(cli.ExitFailed, "To sign in again")
		s.other.wantCalls(nil)

		s.wantPrinted(s.runWithBrowser("yes\n", again), cli.ExitFailed, "unknown CA") // the old provider's does not count
		again += " --issuer-ca " + s.other.caFile
		s.wantPrinted(s.runWithBrowser("yes\n", again), cli.ExitRefused, "in no team.*kmsd team update NAME --group GROUP")
		s.administer("team update shop --group shop")
		s.wantPrinted(s.runWithBrowser("yes\n", again), cli.ExitOK, "team-shop/")
	})
}

func TestSSOCredentialsAreRenewed(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.url = "https://" + s.freeAddr() + "," + s.url
		s.login(cli.ExitOK, "Saved", "")
		s.env["AWS_ENDPOINT_URL"] = s.other.url
		s.env["AWS_ENDPOINT_URL_STS"] = s.other.url
		s.provider.behave(providerQuirks{})
		s.age(39 * time.Minute)
		first := s.credentials(cli.ExitOK, onlySession)
		s.provider.wantCalls(nil)

		s.age(2 * time.Minute)
		results := make([]result, 20)
		var running sync.WaitGroup
		for i := range results {
			running.Go(func() { results[i] = s.run("credentials") })
		}
		running.Wait()
		s.provider.wantCalls(map[string]int{"/token": 1})
		s.wantPrinted(results[0], cli.ExitOK, onlySession)
		if len(slices.Compact(results)) != 1 || results[0].out[:80] == first[:80] {
			t.Fatalf("the commands do not share one new session: %+v", results)
		}

		for reason, quirks := range map[string]providerQuirks{
			"HTTP status 503":     {status: http.StatusServiceUnavailable},
			"HTTP status 307":     {status: http.StatusTemporaryRedirect},
			"calling the cluster": {claims: map[string]any{"exp": 1}}, // after the refresh token has changed
		} {
			s.provider.behave(quirks)
			s.age(45 * time.Minute)
			s.credentials(cli.ExitOK, "not renewed.*"+reason+".*ASIA")
			s.credentials(cli.ExitOK, onlySession)
			s.provider.wantCalls(map[string]int{"/token": 1})
			s.age(15 * time.Minute)
			s.credentials(cli.ExitFailed, reason)
			s.provider.behave(providerQuirks{})
			s.credentials(cli.ExitOK, onlySession)
		}

		s.provider.behave(providerQuirks{claims: map[string]any{"groups": []string{"alumni"}}})
		s.age(45 * time.Minute)
		s.credentials(cli.ExitRefused, `the groups \["alumni"\]`)
		s.credentials(cli.ExitRefused, "To sign in again")
		s.other.wantCalls(nil)
	})
}

func TestSSOSessionGoesOnlyToItsCluster(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		savedProcess := func() []string {
			text, err := os.ReadFile(s.env["AWS_CONFIG_FILE"])
			mustWork(t, err)
			return strings.Fields(regexp.MustCompile(` credentials .*`).FindString(string(text)))
		}
		current := s.url
		s.url = "https://" + s.freeAddr() + "," + current
		s.login(cli.ExitOK, "Saved", "")
		earlier := savedProcess()
		s.wantPrinted(s.run(earlier...), cli.ExitOK, onlySession)

		s.wantPrinted(s.runWithBrowser("yes\n", "login --sso --yes "+current), cli.ExitOK, "Saved")
		s.wantPrinted(s.run(earlier...), cli.ExitFailed, "now signed in to "+current+".*its own --profile\n$")
		s.wantPrinted(s.run(savedProcess()...), cli.ExitOK, onlySession)
	})
}

func TestSSOSignInEnds(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		wantEnded := func() {
			t.Helper()
			s.provider.behave(providerQuirks{})
			got := s.wantPrinted(s.run("credentials"), cli.ExitFailed, "has expired")
			s.provider.wantCalls(nil)
			if strings.Contains(s.cache(), "refresh-") {
				t.Error("the cache still has a refresh token")
			}
			_, advice, _ := strings.Cut(got.err, "To sign in again: kmsd ")
			s.wantPrinted(s.runWithBrowser("", advice), cli.ExitOK, "Saved")
		}
		s.login(cli.ExitOK, "Saved", "")
		s.age(11 * time.Hour)
		s.credentials(cli.ExitOK, onlySession)
		s.age(time.Hour)
		wantEnded()
		for reason, quirks := range map[string]providerQuirks{
			"no ID token":    {tokens: map[string]any{"id_token": nil}},
			"invalid_grant":  {tokens: map[string]any{"error": "invalid_grant"}},
			"another person": {claims: map[string]any{"sub": "u2"}},
		} {
			s.provider.behave(quirks)
			s.age(45 * time.Minute)
			s.credentials(cli.ExitOK, reason+".*ASIA")
			s.age(15 * time.Minute)
			wantEnded()
		}
		s.login(cli.ExitOK, "no refresh token", "--no-offline-access")
		s.age(59 * time.Minute)
		s.credentials(cli.ExitOK, onlySession)
		s.age(time.Minute)
		wantEnded()
	})
}

func TestSSOFilesAndLogout(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		root := s.server.created
		loginWithKey := func() {
			s.wantPrinted(s.runWithInput(root.AccessKeyID+" "+root.SecretAccessKey, "login", s.url, "--ca-bundle", root.CAFile), cli.ExitOK, "Saved")
		}
		loginWithKey()
		s.wantPrinted(s.runWithBrowser("yes\n", "login --sso "+s.url+" --issuer-ca "+s.provider.caFile), cli.ExitUsage, "will lose its aws_access_key_id")
		s.login(cli.ExitOK, "Saved", "")
		secrets, _ := os.ReadFile(s.env["AWS_SHARED_CREDENTIALS_FILE"])
		if string(secrets) != "[kmsd]\n" || strings.Contains(s.cache(), ".eyJ") {
			t.Errorf("an access key or an ID token is stored:\n%s%s", secrets, s.cache())
		}
		for path, want := range map[string]os.FileMode{s.cacheFile: 0o600, filepath.Dir(s.cacheFile): 0o700} {
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
				t.Errorf("%s lacks mode %v: %v", path, want, err)
			}
		}
		mustWork(t, os.WriteFile(s.cacheFile, []byte("{}"), 0o600))
		s.credentials(cli.ExitFailed, "is damaged.*kmsd login")
		mustWork(t, os.Chmod(s.cacheFile, 0o644))
		s.credentials(cli.ExitFailed, "mode 0600.*kmsd login")

		for pattern, status := range map[string]int{"^Programs.*Logged out": 0, "not revoked.*Logged out": http.StatusServiceUnavailable} {
			s.login(cli.ExitOK, "Saved", "")
			s.provider.behave(providerQuirks{status: status})
			s.wantPrinted(s.run("logout"), cli.ExitOK, pattern)
			s.provider.wantCalls(map[string]int{"/revoke": 1})
			s.credentials(cli.ExitFailed, "not signed in.*kmsd login "+s.url+" --sso\n")
			s.provider.behave(providerQuirks{})
		}
		s.login(cli.ExitOK, "Saved", "")
		loginWithKey()
		s.credentials(cli.ExitFailed, "not signed in")
	})
}
