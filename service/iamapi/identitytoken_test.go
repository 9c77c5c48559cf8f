package iamapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	enable     = "EnableOutboundWebIdentityFederation"
	disable    = "DisableOutboundWebIdentityFederation"
	issuerInfo = "GetOutboundWebIdentityFederationInfo"
)

func identityToken(t *testing.T, s *testkit.Solo, who testkit.Caller, params ...string) testkit.Answer {
	t.Helper()
	return s.Raw(t, who, "sts", "GetWebIdentityToken", form(append(p("Audience.member.1", "vault", "SigningAlgorithm", "ES384"), params...)...))
}

// verified returns the claims of a token if it verifies with the keys that an account publishes,
// and otherwise nil.
func verified(t *testing.T, s *testkit.Solo, account string, a testkit.Answer) (claims testkit.JSON) {
	t.Helper()
	var keys jose.JSONWebKeySet
	if err := json.Unmarshal(s.AdminAnonymous(t, "GetIssuerKeys", `{"accountId":"`+account+`"}`).Raw, &keys); err != nil {
		t.Fatal(err)
	}
	token, err := jose.ParseSignedCompact(between(t, textOf(t, a), "WebIdentityToken"), []jose.SignatureAlgorithm{jose.RS256, jose.ES384})
	if err != nil {
		t.Fatal(err)
	}
	if payload, err := token.Verify(keys); err != nil || json.Unmarshal(payload, &claims) != nil {
		return nil
	}
	return claims
}

func TestGetWebIdentityToken(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	s := f.Solo
	must(t, s, testkit.Root, enable)
	app := role(t, s, testkit.Account, "/svc/App", f.trust(`"sts:*"`, ""), allowAssume)
	s.Change(t, app.ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "Team", Value: "red"}, {Key: "stage", Value: "test"}} })
	pod, _, _ := f.exchange(t, f.token(t, testkit.JSON{"https://aws.amazon.com/tags/principal_tags/team": "blue", "https://aws.amazon.com/source_identity": "alice"}), "DurationSeconds", "900")
	for _, algorithm := range []string{"RS256", "ES384"} {
		a := identityToken(t, s, pod.caller(), "SigningAlgorithm", algorithm, "Tags.member.1.Key", "job", "Tags.member.1.Value", "7")
		wantSuccess(t, algorithm, a, "<Expiration>2026-11-24T12:05:00Z<")
		want := testkit.JSON{ // AWS IAM: "Understanding token claims"
			"iss": "https://kms.us-east-1.amazonaws.com/v1/issuers/111122223333", "sub": appARN, "aud": "vault", "iat": 1795521600.0, "exp": 1795521900.0,
			"jti": s.Record(t, a)["responseElements"].(testkit.JSON)["webIdentityTokenId"],
			"https://sts.amazonaws.com/": testkit.JSON{
				"aws_account": "111122223333", "source_region": testkit.Region, "principal_id": appARN, "original_session_exp": "2026-11-24T12:15:00Z",
				"principal_tags": testkit.JSON{"team": "blue", "stage": "test"}, "request_tags": testkit.JSON{"job": "7"}, "federated_provider": f.provider, "source_identity": "alice",
			},
		}
		if diff := cmp.Diff(want, verified(t, s, testkit.Account, a)); diff != "" {
			t.Errorf("%s: -want +got:\n%s", algorithm, diff)
		}
		if s.CountInAuditLog(t, strings.Split(between(t, string(a.Raw), "WebIdentityToken"), ".")[2]) > 0 {
			t.Error("the token is recorded")
		}
	}
	testTokenRefusals(t, s, pod.caller())
}

// testTokenRefusals gets a session that has 900 seconds left.
func testTokenRefusals(t *testing.T, s *testkit.Solo, session testkit.Caller) {
	bob, _ := s.NewUser(t, testkit.Account, "bob", allow(`"sts:GetWebIdentityToken"`, "*",
		`,"Condition":{"ForAllValues:StringEquals":{"sts:IdentityTokenAudience":["vault","wiki"]},"NumericLessThanEquals":{"sts:DurationSeconds":300},"StringEquals":{"sts:SigningAlgorithm":"ES384"}}`))
	if got := verified(t, s, testkit.Account, identityToken(t, s, bob, "Audience.member.2", "wiki")); got["sub"] != "arn:aws:iam::111122223333:user/bob" || !cmp.Equal(got["aud"], []any{"vault", "wiki"}) {
		t.Errorf("got %v", got)
	}
	large := p("Audience.member.1", strings.Repeat("a", 1000))
	for i := 1; i <= 50; i++ {
		large = append(large, fmt.Sprintf("Tags.member.%d.Key", i), fmt.Sprintf("%0128d", i), fmt.Sprintf("Tags.member.%d.Value", i), strings.Repeat("v", 256))
	}
	const denied = "not authorized to perform: sts:GetWebIdentityToken"
	for _, tt := range []struct {
		who    testkit.Caller
		params []string
		want   string
	}{
		{bob, p("Audience.member.2", "bank"), denied},
		{bob, p("DurationSeconds", "301"), denied},
		{bob, p("SigningAlgorithm", "RS256"), denied},
		{bob, p("Tags.member.1.Key", "a", "Tags.member.1.Value", "b"), "not authorized to perform: sts:TagGetWebIdentityToken"},
		{session, p("DurationSeconds", "900", "TokenType", "AWSIdentity"), "<WebIdentityToken>"},
		{session, p("DurationSeconds", "901"), "SessionDurationEscalationException: "},
		{session, large, "JWTPayloadSizeExceededException: "},
		{session, p("SigningAlgorithm", "HS256"), "ValidationException: "},
		{session, p("SubjectMode", "OriginIdentity"), "ValidationException: "},
		{session, p("SubjectMode", "AWSIdentity", "TokenType", "AWSIdentity"), "ValidationException: "},
		{session, p("TokenType", "JWT_SVID"), "ValidationException: "},
		{session, p("Scope", "read"), "ValidationException: "},
		{testkit.Other, nil, "OutboundWebIdentityFederationDisabledException: OutboundWebIdentityFederation is disabled."},
	} {
		if got := textOf(t, identityToken(t, s, tt.who, tt.params...)); !strings.Contains(got, tt.want) {
			t.Errorf("%.40q: got %s, want %s", tt.params, got, tt.want)
		}
	}
}

func TestIssuerLifecycle(t *testing.T) {
	t.Parallel()
	s, root, account := testkit.Start(t), testkit.Other, testkit.OtherAccount
	root.Source.Host = "KMS.example.com:9400" // behind a load balancer that terminates TLS
	const url = "https://kms.example.com:9400/v1/issuers/444455556666"
	want := func(got, part string) {
		t.Helper()
		if !strings.Contains(got, part) {
			t.Errorf("got %s, want %s", got, part)
		}
	}
	configuration := func() string { return textOf(t, s.AdminAnonymous(t, "GetIssuer", `{"accountId":"`+account+`"}`)) }
	want(configuration(), "NotFoundException")
	want(ask(t, s, root, disable), "FeatureDisabled: ")
	astray := root
	astray.Source.Host = "kms.example.com/v1/issuers/111122223333#"
	want(ask(t, s, astray, enable), "ValidationException: ")
	for range 2 {
		want(ask(t, s, root.As("one call"), enable), "<IssuerIdentifier>"+url+"<")
	}
	want(ask(t, s, root, enable), "FeatureEnabled: ")
	want(ask(t, s, root, issuerInfo), url+"</IssuerIdentifier><JwtVendingEnabled>true<")
	want(configuration(), `"issuer":"`+url+`","jwks_uri":"`+url+`/.well-known/jwks.json"`)
	old := identityToken(t, s, root, "DurationSeconds", "3600")
	must(t, s, root, disable)
	want(ask(t, s, root, issuerInfo), "FeatureDisabled: Outbound identity federation is disabled for account "+account)
	want(textOf(t, identityToken(t, s, root)), "OutboundWebIdentityFederationDisabledException: ")
	s.Advance(time.Hour - time.Second)
	want(ask(t, s, root, enable), url)
	if verified(t, s, account, old) == nil {
		t.Error("a token has lost its key before its end")
	}
	s.Advance(time.Second)
	fresh := identityToken(t, s, root)
	if verified(t, s, account, old) != nil || verified(t, s, account, fresh) == nil {
		t.Error("the keys were not replaced")
	}
	s.Apply(t, fsm.CloseAccount{ID: account})
	if verified(t, s, account, fresh) != nil {
		t.Error("a closed account has keys")
	}
}
