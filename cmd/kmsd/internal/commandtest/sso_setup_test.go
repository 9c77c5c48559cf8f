package commandtest

import (
	"crypto"
	"crypto/elliptic"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	stepSSO     = "sso setup --yes --issuer https://sso.invalid --client "
	askProvider = "iam:GetOpenIDConnectProvider OpenIDConnectProviderArn=arn:aws:iam::$OWNER:oidc-provider/sso.invalid"
)

var oldClientIsGone = lacks(askProvider, "previous")

// restartWith restarts the node with other flags.
func (s *faultSite) restartWith(flags string) {
	s.stop()
	s.serve(strings.Fields(s.expand(flags))...)
	s.target = s.api
	s.proxy.arm(s.api, "", 0)
}

// setUpSignOn sets up an issuer whose keys are in a file, so that nothing is fetched.
func setUpSignOn(s *faultSite) {
	path := filepath.Join(s.dir, "jwks")
	if _, err := os.Stat(path); err != nil {
		keys := map[string]crypto.PublicKey{"one": fakeissuer.NewECKey(s.t, elliptic.P256()).Public()}
		s.check(os.WriteFile(path, fakeissuer.JWKS(keys), 0o600))
		s.restartWith("--oidc-keys https://sso.invalid=" + path)
	}
	s.do(stepSSO + "previous")
}

// A signOnSite is a node with two providers on real sockets.
type signOnSite struct {
	*faultSite
	first, second *fakeissuer.Issuer
}

func (s *signOnSite) wantTexts(got string, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, s.expand(text)) {
			s.t.Errorf("%q is missing in:\n%s", s.expand(text), got)
		}
	}
}

// wantFailure runs a command that must change nothing.
func (s *signOnSite) wantFailure(line, text string) {
	s.t.Helper()
	providers := func() int { return strings.Count(s.do("iam:ListOpenIDConnectProviders"), "<Arn>") }
	settings, count := s.do("GET /v1/sso"), providers()
	output, succeeded := s.command(commandRow{line: line}, s.proxyURL)
	s.wantTexts(output, text)
	if succeeded || s.do("GET /v1/sso") != settings || providers() != count {
		s.t.Errorf("%s has succeeded or changed something", line)
	}
}

// teamsOf returns the response to a member of the group "developers".
func (s *signOnSite) teamsOf(issuer *fakeissuer.Issuer, client string) string {
	now := time.Now().Unix()
	token := issuer.Sign(s.t, map[string]any{"iss": issuer.URL, "aud": client, "sub": "ada", "roles": []string{"developers"}, "iat": now, "exp": now + 3600})
	_, body := browse(s.t, &http.Client{Transport: s.proxy.transport}, "POST", "https://"+s.api+"/v1/sso/teams", `{"token":"`+token+`"}`)
	return string(body)
}

// console returns the console's content security policy and its configuration.
func (s *signOnSite) console() string {
	browser := &http.Client{Transport: s.proxy.transport}
	response, err := browser.Head("https://" + s.api + "/console/")
	s.check(err)
	response.Body.Close()
	_, config := browse(s.t, browser, "GET", "https://"+s.api+"/console/config.json", "")
	return response.Header.Get("Content-Security-Policy") + string(config)
}

// offerGroupsAndTokenOrigin makes a provider publish the scope "groups", pairwise subjects, and a token endpoint at another origin.
func offerGroupsAndTokenOrigin(issuer *fakeissuer.Issuer) {
	issuer.Answer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" {
			_, _ = w.Write(fakeissuer.JWKS(map[string]crypto.PublicKey{"one": issuer.Key.Public()}))
			return
		}
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q,"scopes_supported":["openid","groups"],"subject_types_supported":["pairwise"],`+
			`"token_endpoint":"https://tokens.invalid/token?p=a"}`,
			issuer.URL, issuer.URL+"/keys")
	})
}

func TestSSOSetup(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	_, _ = x509.SystemCertPool() // on a busy machine, loading it could use up the node's timeout for the provider
	s := &signOnSite{newFaultSite(newMachine(t)), fakeissuer.New(t), fakeissuer.New(t)}
	s.vars["FIRST"], s.vars["SECOND"] = s.first.URL, s.second.URL
	s.write("ca", "\ufeff"+strings.ReplaceAll(string(s.first.CA()), "\n", "\r\n"))
	const first, second = "sso setup --issuer $FIRST --client kmsd", "sso setup --issuer $SECOND --client kmsd --issuer-ca $DIR/ca --groups-claim roles"
	const loopback = "--oidc-networks 127.0.0.1/32"

	s.wantFailure(first+" --scope email", "must include openid")
	s.wantFailure(first, "oidc.networks")
	s.restartWith(loopback)
	s.wantFailure(first, "--issuer-ca")
	s.wantFailure(first+" --issuer-ca "+s.created.CAFile, "does not verify")
	s.wantFailure("sso setup --issuer $FIRST/ --client kmsd --issuer-ca $DIR/ca", `another issuer: "$FIRST"`)
	s.wantTexts(s.do(first+" --issuer-ca $DIR/ca --cli-client terminal --groups-claim roles"), "only its current certificate")
	s.wantTexts(s.console(), "connect-src 'self' $FIRST;", `"issuer":"$FIRST"`, `"roles":[]`)
	s.wantTexts(s.do("audit search --json --limit 0"), `"SetSignOn"`)
	s.do("team create shop --read-secrets shop/ --group developers")
	if repeated := s.do(first); strings.Contains(repeated, "team shop") {
		t.Errorf("a team is reported although nothing has changed:\n%s", repeated)
	}
	s.wantTexts(s.teamsOf(s.first, "terminal"), `"name":"shop"`, `"groups":["developers"]`)
	s.wantTexts(s.console(), `"scopes":["openid","email","profile"]`)

	offerGroupsAndTokenOrigin(s.second)
	s.wantFailure(second, "not confirmed")
	s.wantTexts(s.do(second+" --yes"), "$FIRST for the client terminal are now refused", "kmsd team update shop --group")
	s.wantTexts(s.console(), "connect-src 'self' $SECOND https://tokens.invalid;", `"scopes":["openid","email","profile","groups"]`)
	s.wantTexts(s.do(second+" --cli-client terminal"), "The provider uses pairwise subjects")
	s.do(second + " --cli-client kmsd --yes")
	s.wantFailure(second+" --scope openid,email,groups", "the scope profile")
	s.do(second + " --origin https://a.invalid")
	s.wantFailure(second+" --origin https://b.invalid", "the origin https://a.invalid")
	steps(second+" --scope openid --origin https://tokens.invalid --yes", second)(s.faultSite)
	s.wantTexts(s.do("GET /v1/sso"), `"scopes":["openid"],"origins":["https://tokens.invalid"]`)
	s.wantTexts(s.teamsOf(s.first, "kmsd"), "InvalidIdentityToken")
	s.wantTexts(s.teamsOf(s.first, "terminal"), "InvalidIdentityToken")
	s.wantTexts(s.teamsOf(s.second, "kmsd"), `"teams":[]`)
	s.do("team update shop --group developers")
	s.wantTexts(s.teamsOf(s.second, "kmsd"), `"name":"shop"`)

	s.restartWith(loopback + " --console-issuer $SECOND --console-client kmsd --console-roles arn:aws:iam::$OWNER:role/auditor")
	oldProvider := "arn:aws:iam::$OWNER:oidc-provider/" + s.second.Name
	s.wantTexts(s.do(first), "win over kmsd sso setup", "To use $FIRST", oldProvider+" --client-id kmsd")
	s.wantTexts(s.console(), "connect-src 'self' $SECOND;", "role/auditor")
	s.wantTexts(s.teamsOf(s.second, "kmsd"), `"name":"shop"`)

	s.restartWith(loopback + " --console-enabled=false")
	s.wantTexts(s.do("sso show"), "Issuer        $FIRST")
	s.do("iam:RemoveClientIDFromOpenIDConnectProvider ClientID=kmsd OpenIDConnectProviderArn=" + oldProvider)
	s.wantTexts(s.teamsOf(s.second, "kmsd"), "InvalidIdentityToken")
	s.wantTexts(s.teamsOf(s.first, "kmsd"), `"teams":[]`)
	s.wantTexts(s.do("sso remove --yes"), "Single sign-on is off")
	s.wantTexts(s.teamsOf(s.first, "kmsd"), "InvalidIdentityToken")
}

func TestCompareRepeatsBlocksAndSignOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients see that their connections are closed
		s := &signOnSite{faultSite: newFaultSite(newSimulatedMachine(t))}
		setUpSignOn(s.faultSite)
		steps(stepBackup, "user block ada --yes", stepSSO+"next")(s.faultSite)
		preview := s.do(stepRollback)
		s.wantTexts(preview, "THE ROLLBACK UNDOES THIS", "kmsd user block")
		undo := printedUndoFile.FindStringSubmatch(preview)[1]
		output, _ := s.command(commandRow{line: "backup compare " + undo + " --recovery-identity $DIR/identity"}, s.proxyURL)
		for _, command := range regexp.MustCompile(`kmsd (user block|sso setup)( .*)`).FindAllStringSubmatch(output, -1) {
			s.do(command[1] + " --yes" + command[2])
		}
		s.wantTexts(output, "blocked there")
		s.wantTexts(s.do("GET /v1/blocked-subjects"), `"subject":"ada"`)
		s.wantTexts(s.do("GET /v1/sso"), `"clientId":"next"`)
	})
}

func TestSSOChangeNamesTheFlagsToAdd(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(cli.ExitUsage, "sso setup --issuer https://sso.invalid --client kmsd", "add: --endpoint "+s.env["AWS_ENDPOINT_URL"]+"\n")
		s.wantAbsent(s.kmsd(cli.ExitUsage, "sso remove --data "+s.data, "add: --endpoint"), "using the local node")
	})
}
