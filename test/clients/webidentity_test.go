package clients_test

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// audience is the token audience that the manual uses.
const audience = "kms.example.com"

const identityRegion = "ap-east-1"

// provider is an OpenID Connect provider in a process of its own, which the dev cluster's account
// knows.
type provider struct {
	Issuer, Thumbprint string
	http               *http.Client
}

// startProvider starts the provider, which ends with the test.
func startProvider(t *testing.T) *provider {
	t.Helper()
	p := &provider{http: &http.Client{
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, // kmsd verifies the certificate
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	startProgram(t, dev, "", exec.Command(providerPath, audience), p)
	got[iam.CreateOpenIDConnectProviderOutput](t)(iamAt(0).CreateOpenIDConnectProvider(t.Context(), &iam.CreateOpenIDConnectProviderInput{
		Url: &p.Issuer, ClientIDList: []string{audience}, ThumbprintList: []string{p.Thumbprint},
	}))
	return p
}

// host returns the issuer as it appears in ARNs and condition keys.
func (p *provider) host() string { return strings.TrimPrefix(p.Issuer, "https://") }

// token logs a user in, as a browser and a web application do (OpenID Connect Core, section 3.1).
func (p *provider) token(t *testing.T, subject string) string {
	t.Helper()
	const callback = "http://localhost/callback"
	ask := url.Values{"client_id": {audience}, "redirect_uri": {callback}, "response_type": {"code"}, "scope": {"openid"}, "state": {"any"}}
	login := p.next(t, "/auth?"+ask.Encode(), nil)
	form := url.Values{"id": {login.Query().Get("authRequestID")}, "username": {subject}, "password": {"secret"}}
	back := p.next(t, p.next(t, "/login/username", form).RequestURI(), nil)
	form = url.Values{"grant_type": {"authorization_code"}, "code": {back.Query().Get("code")}, "redirect_uri": {callback}}
	resp := p.send(t, "/oauth/token", form)
	defer resp.Body.Close()
	var out struct {
		IDToken string `json:"id_token"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&out); err != nil || out.IDToken == "" {
		t.Fatalf("the provider answers %s: %v", resp.Status, err)
	}
	return out.IDToken
}

// next returns where the provider sends the browser.
func (p *provider) next(t *testing.T, path string, form url.Values) *url.URL {
	t.Helper()
	resp := p.send(t, path, form)
	defer resp.Body.Close()
	to, err := resp.Location()
	if err != nil {
		t.Fatalf("%s: %s: %v", path, resp.Status, err)
	}
	return to
}

func (p *provider) send(t *testing.T, path string, form url.Values) *http.Response {
	t.Helper()
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(t.Context(), method, p.Issuer+path, strings.NewReader(form.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth(url.QueryEscape(audience), "secret")
	resp, err := p.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// assume exchanges a token for a session. The call has no credential.
func assume(t *testing.T, role, token string) (*sts.AssumeRoleWithWebIdentityOutput, error) {
	return stsAt(1, identityRegion, aws.AnonymousCredentials{}).AssumeRoleWithWebIdentity(t.Context(), &sts.AssumeRoleWithWebIdentityInput{
		RoleArn: &role, RoleSessionName: aws.String("test"), WebIdentityToken: &token,
	})
}

// TestWebIdentity exchanges a real provider's tokens for sessions, both as the manual describes and
// as SDKs do automatically from a token file that changes.
func TestWebIdentity(t *testing.T) {
	t.Parallel()
	p := startProvider(t)
	t.Run("manual", func(t *testing.T) {
		t.Parallel()
		testTrustPolicies(t, p)
		testAppRoles(t, p)
	})
	t.Run("refusals", func(t *testing.T) {
		t.Parallel()
		testTokenRefusals(t, p)
	})
	t.Run("another key", func(t *testing.T) {
		t.Parallel()
		testChangeOfKeys(t, startProvider(t))
	})
	t.Run("renewal", func(t *testing.T) {
		t.Parallel()
		testRenewal(t, p)
	})
}

var trustPolicies = regexp.MustCompile(`(?s)--url https://(\S+) .*?--role-name (\S+) --assume-role-policy-document '(.*?)'`)

// testTrustPolicies creates the manual's roles for the test's provider. Each role must accept
// the subject that it names, and reject a longer subject with that prefix.
func testTrustPolicies(t *testing.T, p *provider) {
	found := trustPolicies.FindAllStringSubmatch(manual.Read(t, manual.Federation), -1)
	if len(found) != 1 {
		t.Fatalf("the page has %d roles with a written trust policy, want one", len(found))
	}
	for _, role := range found {
		host, name, policy := role[1], role[2]+"-of-test", role[3] // TestTour creates the page's own roles
		var doc struct {
			Statement []struct {
				Condition struct{ StringEquals map[string]string }
			}
		}
		if err := json.Unmarshal([]byte(policy), &doc); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		subject := doc.Statement[0].Condition.StringEquals[host+":sub"]
		made := got[iam.CreateRoleOutput](t)(iamAt(2).CreateRole(t.Context(), &iam.CreateRoleInput{
			RoleName: &name, AssumeRolePolicyDocument: aws.String(strings.ReplaceAll(policy, host, p.host())),
		}))
		out := got[sts.AssumeRoleWithWebIdentityOutput](t)(assume(t, *made.Role.Arn, p.token(t, subject)))
		if *out.SubjectFromWebIdentityToken != subject || *out.Audience != audience || *out.AssumedRoleUser.Arn != sessionARN(name, "test") {
			t.Errorf("%s: got %s, %s, %s", name, *out.SubjectFromWebIdentityToken, *out.Audience, *out.AssumedRoleUser.Arn)
		}
		_, err := assume(t, *made.Role.Arn, p.token(t, subject+"2"))
		sdkError[smithy.APIError](t, err, "AccessDenied", "Not authorized to perform sts:AssumeRoleWithWebIdentity")
	}
}

// testRenewal replaces the token file while SDKs use it. Only one of the two subjects may call
// GenerateRandom, so the responses show which token a session came from.
func testRenewal(t *testing.T, p *provider) {
	const name = "Renewal"
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Federated":"arn:aws:iam::` + account + `:oidc-provider/` + p.host() + `"},` +
		`"Action":"sts:AssumeRoleWithWebIdentity","Condition":{"StringEquals":{"` + p.host() + `:sub":["first","second"]}}}}`
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"},` +
		`{"Effect":"Allow","Action":"kms:GenerateRandom","Resource":"*","Condition":{"StringEquals":{"` + p.host() + `:sub":"second"}}}]}`
	role := got[iam.CreateRoleOutput](t)(iamAt(0).CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: aws.String(name), AssumeRolePolicyDocument: &trust})).Role.Arn
	got[iam.PutRolePolicyOutput](t)(iamAt(1).PutRolePolicy(t.Context(), &iam.PutRolePolicyInput{RoleName: aws.String(name), PolicyName: aws.String(name), PolicyDocument: &policy}))

	file := filepath.Join(t.TempDir(), "token")
	replace(t, file, p.token(t, "first"))
	programs := withTokenFile(t, *role, file)
	cache := aws.NewCredentialsCache(stscreds.NewWebIdentityRoleProvider(stsAt(2, identityRegion, aws.AnonymousCredentials{}), *role, stscreds.IdentityTokenFile(file),
		func(o *stscreds.WebIdentityRoleOptions) { o.RoleSessionName = "go" }))
	sdk := kmsAt(2, identityRegion, cache)

	_, err := sdk.GenerateRandom(t.Context(), &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(8)})
	sdkError[smithy.APIError](t, err, "AccessDeniedException", "User: "+sessionARN(name, "go")+
		" is not authorized to perform: kms:GenerateRandom on resource: * because no identity-based policy allows the kms:GenerateRandom action")
	for p, c := range programs {
		if r := p.do(t, c); r.Refusal == nil || r.Refusal.Code != "AccessDeniedException" {
			t.Errorf("with the first token: got %+v %+v", r, r.Refusal)
		}
	}
	replace(t, file, p.token(t, "second"))
	cache.Invalidate()
	got[kms.GenerateRandomOutput](t)(sdk.GenerateRandom(t.Context(), &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(8)}))
	for p, c := range programs {
		c.Renew = true
		p.succeed(t, c)
	}
}

// withTokenFile starts the SDKs for JavaScript and Python, which log in automatically. It returns a
// GenerateRandom call for each.
func withTokenFile(t *testing.T, role, file string) map[*program]call {
	t.Helper()
	environment := []string{
		"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_ROLE_ARN=" + role, "AWS_WEB_IDENTITY_TOKEN_FILE=" + file, "AWS_ENDPOINT_URL=" + dev.endpoints[0],
	}
	random := object{"NumberOfBytes": 8}
	js := startJavaScript(t, dev, identityRegion, environment...)
	programs := map[*program]call{js.program: js.call(0, "GenerateRandom", random)}
	if path, ok := otherBoto3(); ok { // older ones know no endpoint of STS
		py := startPython(t, dev, path, identityRegion, true, environment...)
		programs[py.program] = py.call(0, "GenerateRandom", random)
	}
	return programs
}

// replace swaps in a new file, as Kubernetes does with tokens.
func replace(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func tokenPart(t *testing.T, text string) []byte {
	t.Helper()
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// testTokenRefusals alters a provider's token in one way at a time. The SDKs get AWS's error for
// each, and the original token is accepted throughout.
func testTokenRefusals(t *testing.T, p *provider) {
	role := p.role(t, "TokenRefusals")
	right := p.token(t, "right")
	changed := func(token string, part int, name string, value any) string {
		parts, members := strings.Split(token, "."), object{}
		err := json.Unmarshal(tokenPart(t, parts[part]), &members)
		members[name] = value
		text, other := json.Marshal(members)
		if err := errors.Join(err, other); err != nil {
			t.Fatal(err)
		}
		parts[part] = base64.RawURLEncoding.EncodeToString(text)
		return strings.Join(parts, ".")
	}
	outsider := startProvider(t) // whose tokens are for an audience that the account does not know
	got[iam.RemoveClientIDFromOpenIDConnectProviderOutput](t)(iamAt(2).RemoveClientIDFromOpenIDConnectProvider(t.Context(), &iam.RemoveClientIDFromOpenIDConnectProviderInput{
		OpenIDConnectProviderArn: aws.String("arn:aws:iam::" + account + ":oidc-provider/" + outsider.host()), ClientID: aws.String(audience),
	}))
	foreign := outsider.token(t, "right")
	file := filepath.Join(t.TempDir(), "token")
	for _, tt := range []struct{ token, want string }{
		{changed(right, 1, "exp", 1), "ExpiredTokenException: Token expired"},
		{foreign, "InvalidIdentityToken: Incorrect token audience"},
		{changed(right, 1, "iss", p.Issuer+"/other"), "InvalidIdentityToken: No OpenIDConnect provider found in your account"},
		{right[:strings.LastIndex(right, ".")] + foreign[strings.LastIndex(foreign, "."):], "InvalidIdentityToken: The web identity token provided could not be validated"},
		{changed(right, 0, "alg", "none"), "InvalidIdentityToken: We don't accept unsigned JWTs"},
		{changed(right, 0, "alg", "HS256"), "InvalidIdentityToken: The ID Token provided is not a valid JWT"},
		{changed(right, 0, "kid", "next"), "InvalidIdentityToken: Couldn't retrieve verification key"},
	} {
		_, err := assume(t, role, tt.token)
		if e, ok := errors.AsType[smithy.APIError](err); !ok || !strings.HasPrefix(e.ErrorCode()+": "+e.ErrorMessage(), tt.want) {
			t.Errorf("got %v, want %s", err, tt.want)
		}
		replace(t, file, tt.token)
		code, message, _ := strings.Cut(tt.want, ": ")
		// The JavaScript SDK caches an InvalidIdentityToken error, so each token needs new
		// processes.
		for sdk, c := range withTokenFile(t, role, file) {
			if r := sdk.do(t, c).Refusal; r == nil || !strings.HasPrefix(r.Code, code) || !strings.HasPrefix(r.Message, message) {
				t.Errorf("from a file: got %+v, want %s", r, tt.want)
			}
		}
		got[sts.AssumeRoleWithWebIdentityOutput](t)(assume(t, role, right))
	}
}

// role creates a role for the subject "right", and returns its ARN.
func (p *provider) role(t *testing.T, name string) string {
	t.Helper()
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Federated":"arn:aws:iam::` + account + `:oidc-provider/` + p.host() + `"},` +
		`"Action":"sts:AssumeRoleWithWebIdentity","Condition":{"StringEquals":{"` + p.host() + `:sub":"right"}}}}`
	return *got[iam.CreateRoleOutput](t)(iamAt(0).CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: &trust})).Role.Arn
}

// testChangeOfKeys has the provider sign with a new key. The cluster fetches keys at most once a
// minute, and refuses the new key's tokens until then. The old key's tokens are accepted
// throughout.
func testChangeOfKeys(t *testing.T, p *provider) {
	role, old := p.role(t, "ChangeOfKeys"), p.token(t, "right")
	got[sts.AssumeRoleWithWebIdentityOutput](t)(assume(t, role, old))
	_ = p.send(t, "/rotate", url.Values{}).Body.Close()
	next := p.token(t, "right")
	if header, _, _ := strings.Cut(next, "."); strings.HasPrefix(old, header) {
		t.Fatal("the provider signs with the same key")
	}
	again, late := time.Tick(time.Second), time.After(3*time.Minute)
	for {
		_, err := assume(t, role, next)
		got[sts.AssumeRoleWithWebIdentityOutput](t)(assume(t, role, old))
		if err == nil {
			return
		}
		if !strings.Contains(err.Error(), "InvalidIdentityToken: Couldn't retrieve verification key") {
			t.Fatal(err)
		}
		select {
		case <-again:
		case <-late:
			t.Fatal("the new key is not accepted: ", err)
		}
	}
}
