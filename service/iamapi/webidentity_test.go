package iamapi_test

import (
	"encoding/xml"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// webAnswer is the answer of AssumeRoleWithWebIdentity.
type webAnswer struct {
	answer
	SubjectFromWebIdentityToken, Audience, Provider string
}

// federation is an account that trusts an OpenID Connect provider.
type federation struct {
	*testkit.Solo
	issuer   *fakeissuer.Issuer
	provider string // its ARN
}

func trustIssuer(t *testing.T) *federation {
	t.Helper()
	return trustIssuerIn(t, testkit.Start(t))
}

func trustIssuerIn(t *testing.T, s *testkit.Solo) *federation {
	t.Helper()
	f := &federation{Solo: s, issuer: fakeissuer.New(t)}
	f.provider = "arn:aws:iam::111122223333:oidc-provider/" + f.issuer.Name
	f.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: f.issuer.Name, ClientIDs: []string{"sts.amazonaws.com"}, Thumbprints: []string{f.issuer.Thumbprint}}})
	return f
}

// trust returns a trust policy that allows the provider's users. In conditions, %s is replaced by
// the provider's URL.
func (f *federation) trust(actions, conditions string) string {
	conditions = strings.ReplaceAll(conditions, "%s", f.issuer.Name)
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Federated":"` + f.provider + `"},"Action":[` + actions + `],"Condition":{` + conditions + `}}]}`
}

const (
	exchange = `"sts:AssumeRoleWithWebIdentity"`
	subject  = "system:serviceaccount:payments:api"
)

// token is one that a pod gets, with some claims changed.
func (f *federation) token(t *testing.T, changed testkit.JSON) string {
	t.Helper()
	claims := testkit.JSON{"iss": f.issuer.URL, "aud": []string{"sts.amazonaws.com"}, "sub": subject, "iat": f.Now().Unix(), "exp": f.Now().Unix() + 3600}
	maps.Copy(claims, changed)
	return f.issuer.Sign(t, claims)
}

// exchange asks for a session of the role App.
func (f *federation) exchange(t *testing.T, token string, params ...string) (out webAnswer, refusal string, a testkit.Answer) {
	t.Helper()
	defaults := []string{"RoleArn", appARN, "RoleSessionName", "pod", "WebIdentityToken", token}
	a = f.CallUnsigned(t, "AssumeRoleWithWebIdentity", form(append(defaults, params...)...))
	if a.Refusal != nil {
		return out, a.Refusal.Error(), a
	}
	if a.Err != nil {
		t.Fatal(a.Err)
	}
	if err := xml.Unmarshal(a.Raw, &out); err != nil {
		t.Fatal(err)
	}
	return out, "", a
}

func TestAssumeRoleWithWebIdentity(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	name := f.issuer.Name
	app := role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, `"StringEquals":{"%s:sub":"`+subject+`","%s:aud":"sts.amazonaws.com"}`),
		allow(`"kms:*"`, "*", `,"Condition":{"StringEquals":{"`+name+`:sub":"`+subject+`","`+name+`:aud":"sts.amazonaws.com","aws:FederatedProvider":"`+f.provider+`"},"ForAnyValue:StringEquals":{"`+name+`:amr":"pwd"},"Null":{"`+name+`:extra":"true"}}`))
	got, refusal, a := f.exchange(t, f.token(t, testkit.JSON{"amr": []string{"mfa", "pwd"}, "extra": "x"}))
	if refusal != "" {
		t.Fatal(refusal)
	}
	if got.AssumedRoleID != app.ID+":pod" || got.Arn != "arn:aws:sts::111122223333:assumed-role/App/pod" || got.Expiration != "2026-11-24T13:00:00Z" ||
		got.SubjectFromWebIdentityToken != subject || got.Audience != "sts.amazonaws.com" || got.Provider != f.provider {
		t.Errorf("got %+v", got)
	}
	used := f.Call(t, got.caller(), "CreateKey", `{}`)
	if used.Refusal != nil || used.Err != nil {
		t.Errorf("the session may not do what its provider's keys allow: %v %v", used.Refusal, used.Err)
	}
	record := f.Record(t, a)
	for member, want := range map[string]any{
		// As seen in an account's CloudTrail log at AWS.
		"userIdentity": testkit.JSON{
			"type": "WebIdentityUser", "principalId": f.provider + ":sts.amazonaws.com:" + subject, "userName": subject, "identityProvider": f.provider,
			"kmsdPerson": testkit.JSON{"accountId": testkit.Account, "issuer": f.issuer.URL, "subject": subject}, // kmsd's addition
		},
		"requestParameters": testkit.JSON{"roleArn": appARN, "roleSessionName": "pod"},
		"responseElements": testkit.JSON{
			"credentials":                 testkit.JSON{"accessKeyId": got.AccessKeyID, "expiration": "Nov 24, 2026, 1:00:00 PM"},
			"subjectFromWebIdentityToken": subject, "provider": f.provider, "audience": "sts.amazonaws.com",
			"assumedRoleUser": testkit.JSON{"assumedRoleId": app.ID + ":pod", "arn": got.Arn},
			"kmsdNamesPerson": true,
		},
		"additionalEventData": testkit.JSON{"identityProviderConnectionVerificationMethod": "Thumbprint", "amr": []any{"mfa", "pwd"}},
		"resources":           []any{testkit.JSON{"accountId": testkit.Account, "type": "AWS::IAM::Role", "ARN": appARN}},
		"recipientAccountId":  testkit.Account, "readOnly": true, "eventSource": "sts.amazonaws.com",
	} {
		if diff := cmp.Diff(want, record[member]); diff != "" {
			t.Errorf("%s: -want +got:\n%s", member, diff)
		}
	}
	context := f.Record(t, used)["userIdentity"].(testkit.JSON)["sessionContext"].(testkit.JSON)
	if diff := cmp.Diff(testkit.JSON{"federatedProvider": f.provider, "attributes": testkit.JSON{name + ":sub": subject}}, context["webIdFederationData"]); diff != "" {
		t.Errorf("the session's calls: -want +got:\n%s", diff)
	}
}

// An unauthenticated caller is told why, and leaves no audit record.
func TestWebIdentityWithoutProof(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	good := f.token(t, nil)
	const elsewhere = "arn:aws:iam::444455556666:role/App"
	for _, tt := range []struct {
		name, token, want string
		params            []string
	}{
		{"another issuer", f.token(t, testkit.JSON{"iss": "https://idp.example.com"}), "InvalidIdentityToken: No OpenIDConnect provider found in your account for https://idp.example.com", nil},
		{"another account", good, "InvalidIdentityToken: No OpenIDConnect provider found in your account for " + f.issuer.URL, p("RoleArn", elsewhere)},
		{"no account", good, "InvalidIdentityToken: No OpenIDConnect provider found in your account for " + f.issuer.URL, p("RoleArn", "arn:aws:iam::999999999999:role/App")},
		{"another audience", f.token(t, testkit.JSON{"aud": "x"}), "InvalidIdentityToken: Incorrect token audience", nil},
		{"expired", f.token(t, testkit.JSON{"exp": 1}), "ExpiredTokenException: Token expired: current date/time 1795521600 must be before the expiration date/time 1", nil},
		{"no token", "none", "InvalidIdentityToken: The ID Token provided is not a valid JWT. (You may see this error if you sent an Access Token)", nil},
		{"no role", good, "ValidationException: arn:aws:iam::1111:role/App is invalid", p("RoleArn", "arn:aws:iam::1111:role/App")},
		{"an access token's provider", good, "ValidationException: ProviderId is for OAuth 2.0 access tokens, which are not supported.", p("ProviderId", "www.amazon.com")},
		{"too long", strings.Repeat("a", 20001), "ValidationException: 1 validation error detected: Value at 'webIdentityToken' failed to satisfy constraint: Member must have length less than or equal to 20000", nil},
	} {
		_, refusal, a := f.exchange(t, tt.token, tt.params...)
		if refusal != tt.want {
			t.Errorf("%s:\ngot  %s\nwant %s", tt.name, refusal, tt.want)
		}
		if n := len(f.RecordsOf(t, a.RequestID)); n != 0 {
			t.Errorf("%s: %d records", tt.name, n)
		}
	}
}

// Only the role's trust policy decides, and it must name the provider.
func TestWebIdentityTrust(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	app := role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	const refused = "AccessDeniedException: Not authorized to perform sts:AssumeRoleWithWebIdentity"
	const denied = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"*"},`
	aws := testkit.JSON{"https://aws.amazon.com/source_identity": "alice", "https://aws.amazon.com/tags": testkit.JSON{"principal_tags": testkit.JSON{"team": []string{"red"}}, "transitive_tag_keys": []string{"team"}}}
	kubernetes := testkit.JSON{"kubernetes.io": testkit.JSON{"namespace": "payments"}, "run": 7, "safe": true, "groups": []string{"a", "b"}}
	named := testkit.JSON{"https://aws.amazon.com/roles": []string{appARN}}
	for _, tt := range []struct {
		name, trust string
		claims      testkit.JSON
		want        string
	}{
		{"the provider", f.trust(exchange, ""), nil, ""},
		{"another provider", strings.Replace(f.trust(exchange, ""), f.issuer.Name, "idp.example.com", 1), nil, refused},
		{"everybody", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:*"}]}`, nil, refused},
		{"the account", trusting("arn:aws:iam::111122223333:root", ""), nil, refused},
		{"another action", f.trust(`"sts:AssumeRole"`, ""), nil, refused},
		{"a denial for everybody", strings.Replace(f.trust(exchange, ""), `{"Version":"2012-10-17","Statement":[`, denied, 1), nil, refused},
		{"a denial for everybody else", strings.Replace(f.trust(exchange, ""), `{"Version":"2012-10-17","Statement":[`, `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","NotPrincipal":{"Federated":"`+f.provider+`"},"Action":"*"},`, 1), nil, ""},
		{"a denial for all but the account", strings.Replace(f.trust(exchange, ""), `{"Version":"2012-10-17","Statement":[`, `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","NotPrincipal":{"AWS":"111122223333"},"Action":"*"},`, 1), nil, refused},
		{"a variable", f.trust(exchange, `"StringEquals":{"sts:RoleSessionName":"${%s:team}"}`), testkit.JSON{"team": "pod"}, ""},
		{"a variable with another value", f.trust(exchange, `"StringEquals":{"sts:RoleSessionName":"${%s:team}"}`), testkit.JSON{"team": "red"}, refused},
		{"another subject", f.trust(exchange, `"StringEquals":{"%s:sub":"x"}`), nil, refused},
		{"a pattern", f.trust(exchange, `"StringLike":{"%s:sub":"system:serviceaccount:payments:*"}`), nil, ""},
		{"claims", f.trust(exchange, `"StringEquals":{"%s:kubernetes.io.namespace":"payments","aws:FederatedProvider":"`+f.provider+`"},"NumericEquals":{"%s:run":"7"},"Bool":{"%s:safe":"true","sts:RoleAuthorizedByIdp":"false"},"ForAnyValue:StringEquals":{"%s:groups":"b"}`), kubernetes, ""},
		{"another claim", f.trust(exchange, `"StringEquals":{"%s:kubernetes.io.namespace":"default"}`), kubernetes, refused},
		{"the keys of somebody with credentials", f.trust(exchange, `"Null":{"aws:PrincipalArn":"true","aws:username":"true","aws:SourceIp":"false"}`), nil, ""},
		{"the keys of the caller", f.trust(exchange, `"StringEquals":{"aws:PrincipalAccount":"111122223333","aws:PrincipalType":"User","aws:userid":"`+f.provider+`"}`), nil, ""},
		{"named by the provider", f.trust(exchange, `"Bool":{"sts:RoleAuthorizedByIdp":"true"}`), named, ""},
		{"tags without the right to", f.trust(exchange, ""), aws, "AccessDeniedException: Not authorized to perform sts:TagSession"},
		{"a source identity without the right to", f.trust(exchange+`,"sts:TagSession"`, ""), aws, "AccessDeniedException: Not authorized to perform sts:SetSourceIdentity"},
		{"both", f.trust(exchange+`,"sts:TagSession","sts:SetSourceIdentity"`, `"StringEquals":{"aws:RequestTag/team":"red","sts:SourceIdentity":"alice","sts:TransitiveTagKeys":"team","sts:RoleSessionName":"pod"}`), aws, ""},
	} {
		f.SetTrust(t, app.ID, tt.trust)
		got, refusal, a := f.exchange(t, f.token(t, tt.claims))
		if refusal != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, refusal, tt.want)
		}
		f.Record(t, a)
		if tt.name == "both" && (got.SourceIdentity != "alice" || got.PackedPolicySize != "1") {
			t.Errorf("got %+v", got)
		}
	}
	_, refusal, a := f.exchange(t, f.token(t, nil), "RoleArn", "arn:aws:iam::111122223333:role/None")
	if refusal != refused || f.Record(t, a)["resources"] != nil {
		t.Errorf("a role that does not exist: got %q", refusal)
	}
}

// The provider can name the session, shorten it and bind it to a role.
func TestSessionsOfWebIdentities(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	app := role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	f.Change(t, app.ID, func(i *fsm.Identity) { i.MaxSession = 7200 })
	const aws = "https://aws.amazon.com/"
	for _, tt := range []struct {
		name   string
		claims testkit.JSON
		params []string
		want   string // the refusal, or the session's name and end
	}{
		{"longer", nil, p("DurationSeconds", "7200"), "pod 2026-11-24T14:00:00Z"},
		{"too long", nil, p("DurationSeconds", "7201"), "ValidationException: The requested DurationSeconds exceeds the MaxSessionDuration set for this role."},
		{"shortened", testkit.JSON{aws + "session_duration": 1800}, p("DurationSeconds", "7200"), "pod 2026-11-24T12:30:00Z"},
		{"not made longer", testkit.JSON{aws + "session_duration": 7200}, nil, "pod 2026-11-24T13:00:00Z"},
		{"a duration that is none", testkit.JSON{aws + "session_duration": 1}, nil, "InvalidIdentityToken: Invalid value of claim: " + aws + "session_duration"},
		{"named by both", testkit.JSON{aws + "role_session_name": "pod"}, nil, "pod 2026-11-24T13:00:00Z"},
		{"named differently", testkit.JSON{aws + "role_session_name": "POD"}, nil, "ValidationException: RoleSessionName is not the name in the identity token's claim " + aws + "role_session_name."},
		{"for another role", testkit.JSON{aws + "roles": []string{appARN + "2"}}, nil, "InvalidIdentityToken: The identity token is not for the role " + appARN},
		{"a tag that AssumeRole would refuse", testkit.JSON{aws + "tags/principal_tags/a": "{}"}, nil, "InvalidIdentityToken: The claims about the session are invalid: "},
		{"a session policy", nil, p("Policy", "{}"), "MalformedPolicyDocumentException: "},
	} {
		got, refusal, _ := f.exchange(t, f.token(t, tt.claims), tt.params...)
		_, name, _ := strings.Cut(got.AssumedRoleID, ":")
		if text := refusal + strings.TrimSpace(name+" "+got.Expiration); !strings.HasPrefix(text, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, text, tt.want)
		}
	}
	for claim, want := range map[string]string{"": "ValidationException: RoleSessionName is required, because the identity token has no claim " + aws + "role_session_name.", "build-7": ""} {
		claims := testkit.JSON{}
		if claim != "" {
			claims[aws+"role_session_name"] = claim
		}
		a := f.CallUnsigned(t, "AssumeRoleWithWebIdentity", form("RoleArn", appARN, "WebIdentityToken", f.token(t, claims)))
		if got := ""; a.Refusal != nil {
			if got = a.Refusal.Error(); got != want {
				t.Errorf("named %q by the provider only: got %q, want %q", claim, got, want)
			}
		} else if !strings.Contains(string(a.Raw), ":build-7</AssumedRoleId>") {
			t.Errorf("the session is %s", a.Raw)
		}
	}
}

// A provider that is deleted while its keys are being fetched no longer authenticates anyone.
func TestProviderIsDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	f.issuer.Answer(func(w http.ResponseWriter, _ *http.Request) {
		if _, ok := f.Machine.View().OpenIDProvider(testkit.Account, f.issuer.Name); ok {
			f.Apply(t, fsm.DeleteOpenIDProvider{Account: testkit.Account, URL: f.issuer.Name})
		}
		w.WriteHeader(http.StatusNotFound)
	})
	if _, refusal, _ := f.exchange(t, f.token(t, nil)); refusal != "InvalidIdentityToken: No OpenIDConnect provider found in your account for "+f.issuer.URL {
		t.Errorf("got %q", refusal)
	}
}

// Existing sessions continue while the provider is unreachable. New sessions need it once a day.
func TestProviderIsUnreachable(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	f.issuer.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	if _, refusal, _ := f.exchange(t, f.token(t, nil)); refusal != "IDPCommunicationError: The identity provider could not be reached. Try again later." {
		t.Errorf("got %q", refusal)
	}
	f.issuer.Answer(nil)
	f.Advance(time.Minute)
	if _, refusal, _ := f.exchange(t, f.token(t, nil)); refusal != "" {
		t.Errorf("a minute later: %s", refusal)
	}
}

// A trust policy that requires only an audience is accepted, with a warning in the operator's log.
func TestOpenTrustIsLogged(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	var log strings.Builder
	f.Logger = slog.New(slog.NewTextHandler(&log, nil))
	f.Service = f.NewService()
	for name, condition := range map[string]string{"Open": `"StringEquals":{"%s:aud":"sts.amazonaws.com"}`, "Bound": `"StringEquals":{"%s:sub":"` + subject + `"}`} {
		if got := ask(t, f.Solo, testkit.Root, "CreateRole", "RoleName", name, "AssumeRolePolicyDocument", f.trust(exchange, condition)); !strings.Contains(got, "<Role>") {
			t.Fatal(got)
		}
	}
	if text := log.String(); strings.Count(text, "level=WARN") != 1 || !strings.Contains(text, "provider="+f.provider) {
		t.Errorf("the log has %q", text)
	}
}

// Nobody can make the cluster call the providers of an account that is closed.
func TestProviderOfClosedAccount(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	f.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.OtherAccount, URL: f.issuer.Name, Thumbprints: []string{f.issuer.Thumbprint}}})
	f.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	_, refusal, _ := f.exchange(t, f.token(t, nil), "RoleArn", "arn:aws:iam::444455556666:role/App")
	if !strings.HasPrefix(refusal, "InvalidIdentityToken: No OpenIDConnect provider found") || f.issuer.Requests() > 0 {
		t.Errorf("got %s after %d requests", refusal, f.issuer.Requests())
	}
}
