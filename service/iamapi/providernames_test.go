package iamapi_test

import (
	"crypto"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestProvidersAreStoredAsAtAWS(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	on := func(params ...string) []string { return append(p("OpenIDConnectProviderArn", idpARN), params...) }
	shows := func(thumbprint string) {
		t.Helper()
		want := "<Url>idp.example/realms/x</Url><ClientIDList><member>b</member><member>a</member></ClientIDList>" +
			"<ThumbprintList><member>" + thumbprint + "</member></ThumbprintList>"
		if got := must(t, s, testkit.Root, "GetOpenIDConnectProvider", on()...); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	const exists = "EntityAlreadyExists: Provider with url " + idp + " already exists."
	const noURL = "InvalidInput: Invalid Open ID Connect Provider URL"
	walk(t, s, []step{
		{"CreateOpenIDConnectProvider", p("Url", "https://idp.example:443/realms/x", "ThumbprintList.member.1", strings.ToUpper(thumb),
			"ClientIDList.member.1", "b", "ClientIDList.member.2", "a", "ClientIDList.member.3", "b"),
			idpCreated + "<Tags></Tags></CreateOpenIDConnectProviderResult>"},
		{"CreateOpenIDConnectProvider", p("Url", idp), exists},
		{"CreateOpenIDConnectProvider", p("Url", "https://idp.example/realms/X"), exists},
		{"CreateOpenIDConnectProvider", p("Url", "https://idp.example?a=b"), noURL},
		{"CreateOpenIDConnectProvider", p("Url", "https://idp.example/?"), noURL},
		{"CreateOpenIDConnectProvider", p("Url", "https://idp.example/#x"), noURL},
		{"UpdateOpenIDConnectProviderThumbprint", on("ThumbprintList", ""), "InvalidInput: Thumbprint list must contain at least one entry."},
	})
	shows(thumb)
	must(t, s, testkit.Root, "UpdateOpenIDConnectProviderThumbprint", on("ThumbprintList.member.1", strings.Repeat("0B", 20))...)
	shows(strings.Repeat("0b", 20))
	for _, url := range []string{"idp.example:4430", "idp.example/x:443"} {
		if got := must(t, s, testkit.Root, "CreateOpenIDConnectProvider", "Url", "https://"+url); !strings.Contains(got, "/"+url+"<") {
			t.Errorf("%s: got %s", url, got)
		}
	}
}

// The token has expired, which is checked after its provider is found and before any keys are fetched.
func TestIssuerWithDefaultPortFindsItsProvider(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	must(t, f.Solo, testkit.Root, "CreateOpenIDConnectProvider", "Url", "https://idp.invalid:443/x")
	_, refusal, _ := f.exchange(t, f.token(t, testkit.JSON{"iss": "https://idp.invalid:443/x", "exp": 1}))
	if !strings.HasPrefix(refusal, "ExpiredTokenException") {
		t.Errorf("got %q", refusal)
	}
}

// withRealms makes the issuer's server a provider at each path.
func (f *federation) withRealms() {
	keys := fakeissuer.JWKS(map[string]crypto.PublicKey{"one": f.issuer.Key.Public()})
	f.issuer.Answer(func(w http.ResponseWriter, r *http.Request) {
		if path, ok := strings.CutSuffix(r.URL.Path, "/.well-known/openid-configuration"); ok {
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, f.issuer.URL+path, f.issuer.URL+"/keys")
			return
		}
		_, _ = w.Write(keys)
	})
}

// addRealm stores a provider at a path of the issuer's server, as an earlier version could have.
func (f *federation) addRealm(t *testing.T, path string) {
	t.Helper()
	f.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{
		Account: testkit.Account, URL: f.issuer.Name + path,
		ClientIDs: []string{"sts.amazonaws.com"}, Thumbprints: []string{f.issuer.Thumbprint},
	}})
}

func TestClaimsDoNotPassForThoseOfAnotherProvider(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	f.withRealms()
	f.addRealm(t, "/x")
	trusting := func(conditions string, paths ...string) string {
		list := `["` + f.provider + strings.Join(paths, `","`+f.provider) + `"]`
		return strings.Replace(f.trust(exchange, conditions), `"`+f.provider+`"`, list, 1)
	}
	const isAdmin = `"StringEquals":{"%s/x:y:sub":"admin"}`
	app := role(t, f.Solo, testkit.Account, "/svc/App", trusting(isAdmin, "/x"), allowKMS)
	want := func(what string, allowed bool, path string, claims testkit.JSON) {
		t.Helper()
		claims["iss"] = f.issuer.URL + path
		_, refusal, _ := f.exchange(t, f.token(t, claims))
		if allowed && refusal != "" || !allowed && !strings.HasPrefix(refusal, "AccessDenied") {
			t.Errorf("%s: got %q, want allowed: %t", what, refusal, allowed)
		}
	}
	want("a claim with a colon and no other provider", true, "/x", testkit.JSON{"y:sub": "admin"})
	f.SetTrust(t, app.ID, trusting(isAdmin, "/x", "/x:y"))
	want("the policy names the other provider", false, "/x", testkit.JSON{"y:sub": "admin"})
	f.addRealm(t, "/x:y")
	want("the other provider itself", true, "/x:y", testkit.JSON{"sub": "admin"})
	f.SetTrust(t, app.ID, trusting(isAdmin, "/x"))
	want("the account has the other provider", false, "/x", testkit.JSON{"y:sub": "admin"})
	f.SetTrust(t, app.ID, trusting(`"StringEquals":{"%s/x:sub":"admin"},"Null":{"%s/x:y:sub":"true"}`, "/x", "/x:y", "/X"))
	want("its own key", true, "/x", testkit.JSON{"sub": "admin"})
	f.addRealm(t, "/X")
	want("providers that differ in case", false, "/X", testkit.JSON{"sub": "admin"})
}

func TestSessionsOfProvidersThatDifferInCase(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	f.withRealms()
	f.addRealm(t, "/X")
	role(t, f.Solo, testkit.Account, "/svc/App", strings.Replace(f.trust(exchange, ""), f.provider, f.provider+"/X", 1),
		allow(`"kms:*"`, "*", `,"Condition":{"StringEquals":{"`+f.issuer.Name+`/x:sub":"`+subject+`"}}`))
	session, refusal, _ := f.exchange(t, f.token(t, testkit.JSON{"iss": f.issuer.URL + "/X"}))
	if refusal != "" {
		t.Fatal(refusal)
	}
	f.MustAs(t, session.caller(), "ListKeys", `{}`)
	f.addRealm(t, "/x")
	if _, refusal := f.Do(t, session.caller(), "ListKeys", `{}`); refusal == nil {
		t.Error("the session has passed for one of the other provider")
	}
}
