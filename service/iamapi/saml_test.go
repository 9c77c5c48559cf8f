package iamapi_test

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"html"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/samlidp"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	corpARN = "arn:aws:iam::111122223333:saml-provider/corp"
	// printf https://example.com/saml111122223333/corp | openssl sha1 -binary | base64
	corpQualifier = "q+j4I4MDEMmndlcMRuzpdJnPk+A="
	bySAML        = `"sts:AssumeRoleWithSAML"`
	samlDenied    = "AccessDeniedException: Not authorized to perform sts:AssumeRoleWithSAML"
	otherRole     = "InvalidIdentityToken: The SAML assertion is not for the role " + appARN
	noProvider    = "InvalidIdentityToken: Specified provider doesn't exist"
)

func trustCorp(t *testing.T) *testkit.Solo {
	t.Helper()
	s := testkit.Start(t)
	must(t, s, testkit.Root, "CreateSAMLProvider", "Name", "corp", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	return s
}

func samlTrust(actions, conditions string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Federated":"` + corpARN + `"},"Action":[` + actions + `],"Condition":{` + conditions + `}}}`
}

// forApp is an assertion that gives the role App.
func forApp(s *testkit.Solo, attributes ...string) string {
	return samlidp.Assertion(s.Now(), append(attributes, "Role", appARN+","+corpARN, "RoleSessionName", "desk")...)
}

func logIn(t *testing.T, s *testkit.Solo, assertion string, params ...string) testkit.Answer {
	t.Helper()
	return s.CallUnsigned(t, "AssumeRoleWithSAML", form(append(p("RoleArn", appARN, "PrincipalArn", corpARN, "SAMLAssertion", samlidp.One().Respond(assertion)), params...)...))
}

func sessionOf(t *testing.T, a testkit.Answer) (out answer) {
	t.Helper()
	if err := xml.Unmarshal(a.Raw, &out); err != nil {
		t.Fatal(textOf(t, a))
	}
	return out
}

func TestAssumeRoleWithSAML(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	const kept = `"saml:sub":"alice","saml:sub_type":"persistent","saml:namequalifier":"` + corpQualifier + `"`
	app := role(t, s, testkit.Account, "/svc/App", samlTrust(bySAML+`,"sts:TagSession","sts:SetSourceIdentity"`,
		`"StringEquals":{"aws:PrincipalAccount":"111122223333","aws:PrincipalType":"User","aws:userid":"`+corpARN+`",`+
			kept+`,"SAML:aud":"https://signin.aws.amazon.com/saml","saml:iss":"https://example.com/saml","saml:doc":"111122223333/corp","saml:cn":"Alice","aws:RequestTag/team":"blue"}`),
		allow(`"kms:*"`, "*", `,"Condition":{"StringEquals":{`+kept+`,"aws:PrincipalTag/team":"blue"},"Null":{"saml:cn":"true","saml:aud":"true"}}`))
	a := logIn(t, s, forApp(s, "PrincipalTag:team", "blue", "TransitiveTagKeys", "team", "SourceIdentity", "alice", "urn:oid:2.5.4.3", "Alice"))
	got := sessionOf(t, a)
	const shown = "<Subject>alice</Subject><SubjectType>persistent</SubjectType><Issuer>https://example.com/saml</Issuer><Audience>https://signin.aws.amazon.com/saml</Audience>" +
		"<NameQualifier>" + corpQualifier + "</NameQualifier><SourceIdentity>alice</SourceIdentity>"
	wantSuccess(t, "the answer", a, shown)
	s.MustAs(t, got.caller(), "CreateKey", `{}`)
	record := s.Record(t, a)
	for member, want := range map[string]any{ // AWS IAM: "Example SAML AWS STS API event in CloudTrail log file"
		"userIdentity": testkit.JSON{
			"type": "SAMLUser", "principalId": corpQualifier + ":alice", "userName": "alice", "identityProvider": corpQualifier,
			"kmsdPerson": testkit.JSON{"accountId": testkit.Account, "issuer": corpARN, "subject": "alice"},
		},
		"requestParameters": testkit.JSON{
			"sAMLAssertionID": "_a", "roleSessionName": "desk", "roleArn": appARN, "principalArn": corpARN,
			"principalTags": testkit.JSON{"team": "blue"}, "transitiveTagKeys": []any{"team"}, "sourceIdentity": "alice",
		},
		"responseElements": testkit.JSON{
			"credentials":     testkit.JSON{"accessKeyId": got.AccessKeyID, "expiration": "Nov 24, 2026, 1:00:00 PM"},
			"assumedRoleUser": testkit.JSON{"assumedRoleId": app.ID + ":desk", "arn": "arn:aws:sts::111122223333:assumed-role/App/desk"},
			"subject":         "alice", "subjectType": "persistent", "issuer": "https://example.com/saml", "audience": "https://signin.aws.amazon.com/saml",
			"nameQualifier": corpQualifier, "sourceIdentity": "alice", "kmsdNamesPerson": true,
		},
		"recipientAccountId": testkit.Account,
	} {
		if diff := cmp.Diff(want, record[member]); diff != "" {
			t.Errorf("%s: -want +got:\n%s", member, diff)
		}
	}
}

func TestSAMLSessions(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	app := role(t, s, testkit.Account, "/svc/App", samlTrust(bySAML, ""), allowKMS)
	changed := func(old, new string) string { return strings.ReplaceAll(forApp(s), old, new) }
	for _, tt := range []struct{ assertion, seconds, want string }{
		{forApp(s), "900", "T12:15:00Z"},
		{forApp(s, "SessionDuration", "1800"), "3600", "T12:30:00Z"},
		{forApp(s, "SessionDuration", "43200"), "3600", "T13:00:00Z"},
		{changed("></AuthnS", ` SessionNotOnOrAfter="`+s.Now().Add(2*time.Minute).Format(time.RFC3339Nano)+`"></AuthnS`), "900", "T12:02:00Z"},
		{forApp(s, "SessionDuration", "1800"), "3601", "The requested DurationSeconds exceeds the MaxSessionDuration set for this role."},
		{forApp(s, "SessionDuration", "899"), "900", "InvalidIdentityToken: SessionDuration"},
		{changed(appARN+","+corpARN, corpARN+", "+appARN), "900", "T12:15:00Z"},
		{changed(appARN, appARN+",2"), "900", otherRole},
		{changed(corpARN, corpARN+"2"), "900", otherRole},
		{changed("NameID", "BaseID"), "900", samlDenied},
		{changed("RoleSessionName", "roleSessionName"), "900", "InvalidIdentityToken: RoleSessionName is required in AuthnResponse"},
		{changed("desk", "my desk"), "900", "InvalidIdentityToken: RoleSessionName in AuthnResponse must match [a-zA-Z_0-9+=,.@-]{2,64}"},
		{forApp(s, "SourceIdentity", "aws:x"), "900", `InvalidIdentityToken: Source Identity must match [a-zA-Z_0-9+=,.@-]{2,64} and not begin with "aws:"`},
		{forApp(s, "SourceIdentity", "alice"), "900", "Not authorized to perform sts:SetSourceIdentity"},
		{forApp(s, "PrincipalTag:a", "b"), "900", "Not authorized to perform sts:TagSession"},
		{forApp(s, "PrincipalTag:a", "b", "PrincipalTag:a", "c"), "900", "InvalidIdentityToken: A PrincipalTag"},
	} {
		a := logIn(t, s, tt.assertion, "DurationSeconds", tt.seconds)
		if got := textOf(t, a); !strings.Contains(got, tt.want) {
			t.Errorf("got %s, want %s", got, tt.want)
		}
		s.Record(t, a)
	}
	narrow := sessionOf(t, logIn(t, s, forApp(s), "Policy", allow(`"kms:ListKeys"`, "*", "")))
	if _, refusal := s.Do(t, narrow.caller(), "CreateKey", `{}`); refusal == nil {
		t.Error("the session policy does not count")
	}
	trustOf := func(principal string) string {
		return strings.Replace(samlTrust(bySAML, ""), `"Federated":"`+corpARN+`"`, principal, 1)
	}
	for _, trust := range []string{
		samlTrust(exchange, ""), samlTrust(bySAML, `"StringEquals":{"saml:sub":"bob"}`),
		trustOf(`"AWS":"*"`), trustOf(`"AWS":"arn:aws:iam::111122223333:root"`), trustOf(`"Federated":"` + corpARN + `2"`),
	} {
		s.SetTrust(t, app.ID, trust)
		if got := textOf(t, logIn(t, s, forApp(s))); got != samlDenied {
			t.Errorf("%s: got %s", trust, got)
		}
	}
}

// An unauthenticated caller is told why, and leaves no audit record.
func TestSAMLWithoutProof(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	role(t, s, testkit.Account, "/svc/App", samlTrust(bySAML, ""), allowKMS)
	refused := func(want string, params ...string) {
		t.Helper()
		a := logIn(t, s, forApp(s), params...)
		if got := textOf(t, a); got != want || len(s.RecordsOf(t, a.RequestID)) > 0 {
			t.Errorf("got %s, want %s and no record", got, want)
		}
	}
	refused("InvalidIdentityToken: Invalid base64 SAMLResponse", "SAMLAssertion", "<Response/>")
	for _, arn := range []string{"this is no ARN at all", " " + corpARN, appARN, "arn:aws:iam::1111:saml-provider/corp"} {
		refused("ValidationException: Principal ARN is invalid", "PrincipalArn", arn)
	}
	const theirs = "arn:aws:iam::444455556666:"
	must(t, s, testkit.Other, "CreateSAMLProvider", "Name", "corp", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	refused(noProvider, "PrincipalArn", theirs+"saml-provider/corp")
	s.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	refused(noProvider, "PrincipalArn", theirs+"saml-provider/corp", "RoleArn", theirs+"role/App")
	must(t, s, testkit.Root, "UpdateSAMLProvider", "SAMLProviderArn", corpARN, "SAMLMetadataDocument", samlidp.Metadata(samlidp.Other()))
	refused("InvalidIdentityToken: Response signature invalid")
	must(t, s, testkit.Root, "DeleteSAMLProvider", "SAMLProviderArn", corpARN)
	refused(noProvider)
}

func TestSAMLProviders(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	metadata := samlidp.Metadata(samlidp.One())
	on := func(params ...string) []string { return append(p("SAMLProviderArn", corpARN), params...) }
	const unencrypted, missing = "InvalidInput: Encrypted SAML assertions are not supported.", "NoSuchEntity: Manifest not found for arn " + corpARN
	calls := []step{
		{"TagSAMLProvider", on("Tags.member.1.Key", "b", "Tags.member.1.Value", "2", "Tags.member.2.Key", "a", "Tags.member.2.Value", "1"), ""},
		{"UntagSAMLProvider", on("TagKeys.member.1", "b"), ""},
		{"UpdateSAMLProvider", on("AssertionEncryptionMode", "Allowed"), "<UpdateSAMLProviderResult><SAMLProviderArn>" + corpARN + "</SAMLProviderArn></UpdateSAMLProviderResult>"},
		{"ListSAMLProviderTags", on(), "<ListSAMLProviderTagsResult><Tags><member><Key>a</Key><Value>1</Value></member></Tags><IsTruncated>false</IsTruncated></ListSAMLProviderTagsResult>"},
	}
	walk(t, s, append(calls, []step{
		{"CreateSAMLProvider", p("Name", "Corp", "SAMLMetadataDocument", metadata), "EntityAlreadyExists: SAMLProvider Corp already exists."},
		{"CreateSAMLProvider", p("Name", "x", "SAMLMetadataDocument", metadata[1:]), "InvalidInput: Could not parse metadata"},
		{"CreateSAMLProvider", p("Name", "x", "SAMLMetadataDocument", metadata, "AddPrivateKey", "private-canary"), unencrypted},
		{"UpdateSAMLProvider", on("AssertionEncryptionMode", "Required"), unencrypted},
		{"GetSAMLProvider", p("SAMLProviderArn", appARN), "InvalidInput: ARN " + appARN + " is not valid."},
		{"ListSAMLProviders", nil, "<ListSAMLProvidersResult><SAMLProviderList><member><Arn>" + corpARN +
			"</Arn><ValidUntil>2126-11-24T12:00:00Z</ValidUntil><CreateDate>2026-11-24T12:00:00Z</CreateDate></member></SAMLProviderList></ListSAMLProvidersResult>"},
	}...))
	if s.CountInAuditLog(t, "private-canary") > 0 {
		t.Error("a private key is recorded")
	}
	wantSuccess(t, "the summary", s.Raw(t, testkit.Root, "iam", "GetAccountSummary", ""), "<key>Providers</key><value>1</value>")
	longest := metadata + strings.Repeat(" ", 128<<10-len(metadata))
	must(t, s, testkit.Root, "UpdateSAMLProvider", on("SAMLMetadataDocument", longest)...)
	byTag, _ := s.NewUser(t, testkit.Account, "bob", allow(`"iam:Get*"`, corpARN, `,"Condition":{"StringEquals":{"aws:ResourceTag/a":"1"}}`))
	if html.UnescapeString(between(t, must(t, s, byTag, "GetSAMLProvider", on()...), "SAMLMetadataDocument")) != longest || s.CountInAuditLog(t, fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(longest)))) != 1 {
		t.Error("the longest document is not shown, or its hash not recorded")
	}
	calls = append(calls, step{"GetSAMLProvider", on(), ""}, step{"DeleteSAMLProvider", on(), ""})
	for i, c := range calls {
		if _, code := repeatable(t, s, testkit.Other, c.op, c.params...); code != "AccessDeniedException" {
			t.Errorf("%s by another account: got %q", c.op, code)
		}
		calls[i].want = missing
	}
	must(t, s, testkit.Root, "DeleteSAMLProvider", on()...)
	walk(t, s, calls)
}

func TestSizesOfSessionTokens(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	s := f.Solo
	must(t, s, testkit.Root, "CreateSAMLProvider", "Name", "corp", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	alice, id := s.NewUser(t, testkit.Account, "alice", allowAssume)
	app := role(t, s, testkit.Account, "/svc/App", strings.Replace(samlTrust(`"sts:*"`, ""), `"`+corpARN+`"`, `["`+corpARN+`","`+f.provider+`"],"AWS":"`+id+`"`, 1), allowAssume)
	body := form("MinimumSessionTokenSize", "4096", "DurationSeconds", "900", "RoleArn", appARN, "RoleSessionName", "ci", "Name", "ci", "WebIdentityToken", f.token(t, nil))
	for op, a := range map[string]testkit.Answer{
		"AssumeRole":                s.Raw(t, alice, "sts", "AssumeRole", body),
		"GetSessionToken":           s.Raw(t, alice, "sts", "GetSessionToken", body),
		"GetFederationToken":        s.Raw(t, alice, "sts", "GetFederationToken", body),
		"GetScopedCredentials":      s.Raw(t, s.Session(t, app), "sts", "GetScopedCredentials", body),
		"AssumeRoleWithWebIdentity": s.CallUnsigned(t, "AssumeRoleWithWebIdentity", body),
		"AssumeRoleWithSAML":        logIn(t, s, forApp(s), "MinimumSessionTokenSize", "4096"),
	} {
		size := len(sessionOf(t, a).SessionToken)
		if text := string(a.Raw); size < 4096 || between(t, text, "SessionTokenSize") != fmt.Sprint(size) || between(t, text, "SessionTokenUtilization") == "0" {
			t.Errorf("%s: a token of %d bytes in %s", op, size, text)
		}
	}
}

func TestSettingsOfSignInAndIdentityCenterAreRefused(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	const noSignIn = "ValidationException: MaxSigninSessionDuration is not supported. Use MaxSessionDuration."
	walk(t, s, []step{
		{"CreateRole", p("RoleName", "x", "AssumeRolePolicyDocument", "{}", "MaxSigninSessionDuration", "3600"), noSignIn},
		{"UpdateRole", p("RoleName", "app", "MaxSigninSessionDuration", "3600"), noSignIn},
	})
	const noCenter = "InvalidInput: Trusted identity propagation and IAM Identity Center are not supported."
	for member, value := range map[string]string{
		"ContextProvider.SubjectSourceKey": "sub",
		"IdentityCenterInstanceArn":        "arn:aws:sso:::instance/ssoins-0123456789abcdef",
	} {
		walk(t, s, []step{
			{"CreateOpenIDConnectProvider", p("Url", "https://id.example", member, value), noCenter},
			{"CreateSAMLProvider", p("Name", "x", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()), member, value), noCenter},
			{"UpdateSAMLProvider", p("SAMLProviderArn", corpARN, member, value), noCenter},
		})
	}
}
