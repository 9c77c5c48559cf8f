package commandtest

import (
	"crypto"
	"crypto/ed25519"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

const (
	firstIssuer  = "https://first.invalid"
	secondIssuer = "https://second.invalid"
)

var issuerKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// useIssuer restarts the node with single sign-on. The issuers' keys come from a file, so nothing is fetched.
func (s *appSite) useIssuer(issuer string) {
	keys := testtext.WriteFile(s.t, string(fakeissuer.JWKS(map[string]crypto.PublicKey{"a": issuerKey.Public()})))
	s.do("iam:CreateOpenIDConnectProvider", appInput{"Url": issuer, "ClientIDList": []string{"kmsd", "other"}}, nil)
	s.stop()
	s.serve("--oidc-keys", firstIssuer+"="+keys, "--oidc-keys", secondIssuer+"="+keys,
		"--console-issuer", issuer, "--console-client", "kmsd", "--console-roles", s.teamRole("shop"))
	s.env["AWS_ENDPOINT_URL"] = "https://" + s.testNode.api
	s.root = s.api()
}

func (s *appSite) teamRole(team string) string {
	return "arn:aws:iam::" + s.account + ":role/kmsd-team/team-" + team
}

// signIn returns the variables of a session in the team "shop", or none if it is refused.
func (s *appSite) signIn(subject string, more map[string]any) result {
	claims := map[string]any{"iss": firstIssuer, "aud": "kmsd", "sub": subject, "iat": time.Now().Unix(), "exp": time.Now().Unix() + 600}
	maps.Copy(claims, more)
	token := fakeissuer.SignJWT(s.t, map[string]any{"alg": "EdDSA", "kid": "a"}, claims, issuerKey)
	return s.session("sts:AssumeRoleWithWebIdentity", appInput{"RoleArn": s.teamRole("shop"), "RoleSessionName": "any", "WebIdentityToken": token})
}

// session returns temporary credentials as if a command had printed them.
func (s *appSite) session(action string, in appInput) result {
	var out struct {
		Credentials struct{ AccessKeyId, SecretAccessKey, SessionToken string }
	}
	if err := s.api().Call(s.t.Context(), action, in, &out); err != nil {
		return result{code: 1, err: err.Error()}
	}
	c := out.Credentials
	return result{out: fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\nAWS_SESSION_TOKEN=%s\nAWS_ENDPOINT_URL=%s\nAWS_CA_BUNDLE=%s\nAWS_REGION=%s\n",
		c.AccessKeyId, c.SecretAccessKey, c.SessionToken, s.env["AWS_ENDPOINT_URL"], s.env["AWS_CA_BUNDLE"], testRegion)}
}

func (s *appSite) wantWorking(want bool, credentials ...result) {
	s.t.Helper()
	for i, r := range credentials {
		if s.works(r) != want {
			s.t.Errorf("credential %d: works is %t, want %t. %s", i, !want, want, r.err)
		}
	}
}

// all runs commands that must have the same exit code.
func (s *appSite) all(code int, lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.kmsd(code, line)
	}
}

func (s *appSite) wantDenied(action string, in appInput) {
	s.t.Helper()
	if err := s.api().Call(s.t.Context(), action, in, nil); !strings.HasPrefix(kmsclient.Code(err), "AccessDenied") {
		s.t.Errorf("%s %v: got %v, want a denial", action, in, err)
	}
}

func (s *appSite) wantAbsent(r result, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if strings.Contains(r.out+r.err, text) {
			s.t.Errorf("got %+v, want no %q", r, text)
		}
	}
}

// valueFlag returns a flag that supplies a value.
func (s *appSite) valueFlag(value string) string { return " --file " + testtext.WriteFile(s.t, value) }
