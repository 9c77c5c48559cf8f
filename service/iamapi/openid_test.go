package iamapi_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	idp        = "https://idp.example/realms/x"
	idpARN     = "arn:aws:iam::111122223333:oidc-provider/idp.example/realms/x"
	idpGone    = "NoSuchEntity: OpenIDConnect Provider not found for arn " + idpARN
	idpCreated = "<CreateOpenIDConnectProviderResult><OpenIDConnectProviderArn>" + idpARN + "</OpenIDConnectProviderArn>"
)

var thumb = strings.Repeat("0a", 20)

// providerWrites are the calls that change the provider of an ARN; providerReads tell of it.
func providerWrites(arn string) []step {
	return []step{
		{"TagOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn, "Tags.member.1.Key", "a", "Tags.member.1.Value", "b"), ""},
		{"UntagOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn, "TagKeys.member.1", "team"), ""},
		{"AddClientIDToOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn, "ClientID", "more"), ""},
		{"RemoveClientIDFromOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn, "ClientID", "app"), ""},
		{"UpdateOpenIDConnectProviderThumbprint", p("OpenIDConnectProviderArn", arn, "ThumbprintList.member.1", strings.Repeat("0b", 20)), ""},
	}
}

func providerReads(arn string) []step {
	return []step{
		{"GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn), ""},
		{"ListOpenIDConnectProviderTags", p("OpenIDConnectProviderArn", arn), ""},
	}
}

// newIDP makes a provider with a client, a thumbprint and two tags.
func newIDP(t *testing.T, s *testkit.Solo) {
	t.Helper()
	must(t, s, testkit.Root, "CreateOpenIDConnectProvider", "Url", idp, "ClientIDList.member.1", "app", "ThumbprintList.member.1", thumb,
		"Tags.member.1.Key", "team", "Tags.member.1.Value", "eng", "Tags.member.2.Key", "env", "Tags.member.2.Value", "")
}

func TestOpenIDProviders(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const shownTags = "<Tags><member><Key>env</Key><Value></Value></member><member><Key>team</Key><Value>eng</Value></member></Tags>"
	get := func(clients, thumbprints, tags string) step {
		return step{"GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), "<GetOpenIDConnectProviderResult><Url>idp.example/realms/x</Url><ClientIDList>" + clients +
			"</ClientIDList><ThumbprintList>" + thumbprints + "</ThumbprintList><CreateDate>2026-11-24T12:00:00Z</CreateDate>" + tags + "</GetOpenIDConnectProviderResult>"}
	}
	list := func(arns ...string) step {
		want := ""
		for _, arn := range arns {
			want += "<member><Arn>" + arn + "</Arn></member>"
		}
		return step{"ListOpenIDConnectProviders", nil, "<ListOpenIDConnectProvidersResult><OpenIDConnectProviderList>" + want + "</OpenIDConnectProviderList></ListOpenIDConnectProvidersResult>"}
	}
	const app, more = "<member>app</member>", "<member>more</member>"
	client := p("OpenIDConnectProviderArn", idpARN, "ClientID", "more")
	walk(t, s, []step{
		list(),
		{"CreateOpenIDConnectProvider", p("Url", idp, "ClientIDList.member.1", "app", "ThumbprintList.member.1", thumb,
			"Tags.member.1.Key", "team", "Tags.member.1.Value", "eng", "Tags.member.2.Key", "env", "Tags.member.2.Value", ""), idpCreated + shownTags + "</CreateOpenIDConnectProviderResult>"},
		{"CreateOpenIDConnectProvider", p("Url", idp), "EntityAlreadyExists: Provider with url " + idp + " already exists."},
		get(app, "<member>"+thumb+"</member>", shownTags),
		{"AddClientIDToOpenIDConnectProvider", client, ""}, {"AddClientIDToOpenIDConnectProvider", client, ""},
		get(app+more, "<member>"+thumb+"</member>", shownTags),
		{"RemoveClientIDFromOpenIDConnectProvider", client, ""}, {"RemoveClientIDFromOpenIDConnectProvider", client, ""},
		{"UpdateOpenIDConnectProviderThumbprint", p("OpenIDConnectProviderArn", idpARN, "ThumbprintList.member.1", strings.Repeat("0b", 20), "ThumbprintList.member.2", thumb), ""},
		{"TagOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "Tags.member.1.Key", "team", "Tags.member.1.Value", "ops"), ""},
		{"UntagOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "TagKeys.member.1", "env", "TagKeys.member.2", "absent"), ""},
		get(app, "<member>"+strings.Repeat("0b", 20)+"</member><member>"+thumb+"</member>", "<Tags><member><Key>team</Key><Value>ops</Value></member></Tags>"),
		{"ListOpenIDConnectProviderTags", p("OpenIDConnectProviderArn", idpARN),
			"<ListOpenIDConnectProviderTagsResult><Tags><member><Key>team</Key><Value>ops</Value></member></Tags>" + truncated + "</ListOpenIDConnectProviderTagsResult>"},
		// An issuer whose name ends with a slash is another one.
		{"CreateOpenIDConnectProvider", p("Url", idp+"/"), strings.Replace(idpCreated, idpARN, idpARN+"/", 1) + "<Tags></Tags></CreateOpenIDConnectProviderResult>"},
		list(idpARN, idpARN+"/"),
		{"DeleteOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), ""}, {"DeleteOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), ""},
		list(idpARN + "/"),
		{"GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN+"/"), "<GetOpenIDConnectProviderResult><Url>idp.example/realms/x/</Url><ClientIDList></ClientIDList><ThumbprintList></ThumbprintList>" +
			"<CreateDate>2026-11-24T12:00:00Z</CreateDate><Tags></Tags></GetOpenIDConnectProviderResult>"},
	})
	if got := ask(t, s, testkit.Root, "GetAccountSummary"); !strings.Contains(got, "<entry><key>Providers</key><value>1</value></entry>") {
		t.Errorf("one provider is not counted in %s", got)
	}
	if got := ask(t, s, testkit.Other, "ListOpenIDConnectProviders"); got != list().want {
		t.Errorf("another account sees %s", got)
	}
	for _, c := range append(providerReads(idpARN), providerWrites(idpARN)...) {
		c.want = idpGone
		walk(t, s, []step{c})
	}
}

func TestOpenIDParameters(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	before := s.Machine.Index()
	const noURL = "ValidationException: Invalid Open ID Connect Provider URL"
	for _, url := range []string{"http://idp.example", "HTTPS://idp.example", "idp.example", "https://", "https:///realms", "https://:443",
		"https://me@idp.example", "https://idp.example/a b", "https://idp.example/%zz", "https://idp.example/ü", "https://idp.example/\n"} {
		walk(t, s, []step{{"CreateOpenIDConnectProvider", p("Url", url), noURL}})
	}
	long := "https://" + strings.Repeat("x", 248)
	walk(t, s, []step{
		{"CreateOpenIDConnectProvider", nil, "ValidationException: 1 validation error detected: Value null at 'url' failed to satisfy constraint: Member must not be null"},
		{"CreateOpenIDConnectProvider", p("Url", long), "ValidationException: 1 validation error detected: Value '" + long + "' at 'url' failed to satisfy constraint: Member must have length less than or equal to 255"},
		{"CreateOpenIDConnectProvider", p("Url", idp, "Tags.member.1.Key", "a", "Tags.member.1.Value", "", "Tags.member.2.Key", "a", "Tags.member.2.Value", ""),
			"InvalidInput: Duplicate tag keys found."},
		{"ListOpenIDConnectProviderTags", p("OpenIDConnectProviderArn", idpARN, "MaxItems", "0"),
			"ValidationException: 1 validation error detected: Value '0' at 'maxItems' failed to satisfy constraint: Member must have value greater than or equal to 1"},
	})
	for _, arn := range []string{"this is no ARN at all", "arn:aws:iam::111122223333:oidc-provider/", "arn:aws:iam::111122223333:saml-provider/x", "arn:aws:sts::111122223333:oidc-provider/x",
		"arn:aws:iam:us-east-1:111122223333:oidc-provider/x", "arn:aws-cn:iam::111122223333:oidc-provider/x"} {
		for _, c := range append(append(providerReads(arn), providerWrites(arn)...), step{"DeleteOpenIDConnectProvider", p("OpenIDConnectProviderArn", arn), ""}) {
			c.want = "InvalidInput: ARN " + arn + " is not valid."
			walk(t, s, []step{c})
		}
	}
	if got := s.Machine.Index(); got != before {
		t.Errorf("%d commands were applied", got-before)
	}
}

// A provider has at most 100 clients, 5 thumbprints and 50 tags (AWS IAM: "IAM and AWS STS quotas").
func TestOpenIDQuotas(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	members := func(list, value string, n int) []string {
		out := p("Url", idp)
		for i := range n {
			out = append(out, fmt.Sprintf("%s.member.%d", list, i+1), fmt.Sprintf(value, i))
		}
		return out
	}
	const noClients, noTags = "LimitExceeded: Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: 100", "LimitExceeded: Cannot exceed quota for TagsPerOpenIdConnectProvider: 50"
	const noThumbs = "InvalidInput: Thumbprint list must contain fewer than 5 entries."
	walk(t, s, []step{
		{"CreateOpenIDConnectProvider", members("ClientIDList", "app%d", 101), noClients},
		{"CreateOpenIDConnectProvider", members("ThumbprintList", "%040d", 6), noThumbs},
		{"CreateOpenIDConnectProvider", members("ClientIDList", "app%d", 100), idpCreated + "<Tags></Tags></CreateOpenIDConnectProviderResult>"},
		{"AddClientIDToOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "ClientID", "app7"), ""},
		{"AddClientIDToOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "ClientID", "more"), noClients},
		{"UpdateOpenIDConnectProviderThumbprint", append(members("ThumbprintList", "%040d", 6), "OpenIDConnectProviderArn", idpARN), noThumbs},
	})
	for i := range 50 {
		walk(t, s, []step{{"TagOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "Tags.member.1.Key", fmt.Sprint(i), "Tags.member.1.Value", ""), ""}})
	}
	walk(t, s, []step{{"TagOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN, "Tags.member.1.Key", "more", "Tags.member.1.Value", ""), noTags}})
}

// Policies see a provider by its ARN and its tags, and nobody gets at one of another account.
func TestOpenIDPermissions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	newIDP(t, s)
	byARN, _ := s.NewUser(t, testkit.Account, "byarn", allow(`"iam:*"`, "arn:aws:iam::111122223333:oidc-provider/idp.example/*", ""))
	byTag, _ := s.NewUser(t, testkit.Account, "bytag", allow(`"iam:*"`, "*", `,"Condition":{"StringEquals":{"aws:ResourceTag/team":"eng"}}`))
	byNoTag, _ := s.NewUser(t, testkit.Account, "bynotag", allow(`"iam:*"`, "*", `,"Condition":{"StringEquals":{"aws:ResourceTag/team":"ops"}}`))
	makes, _ := s.NewUser(t, testkit.Account, "makes", allow(`["iam:CreateOpenIDConnectProvider","iam:TagOpenIDConnectProvider"]`, "*", `,"Condition":{"StringEquals":{"aws:RequestTag/team":"eng"}}`))
	untagged, _ := s.NewUser(t, testkit.Account, "untagged", allow(`"iam:CreateOpenIDConnectProvider"`, "*", ""))
	refused := func(name, op, arn string) string {
		return "AccessDeniedException: User: arn:aws:iam::111122223333:user/" + name + " is not authorized to perform: iam:" + op + " on resource: " + arn + " because no identity-based policy allows the iam:" + op + " action"
	}
	const other = "arn:aws:iam::111122223333:oidc-provider/other.example"
	of := func(url, team string) []string {
		return p("Url", url, "Tags.member.1.Key", "team", "Tags.member.1.Value", team)
	}
	for i, c := range []struct {
		who    testkit.Caller
		op     string
		params []string
		want   string // begins the answer
	}{
		{byARN, "GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), "<GetOpenIDConnectProviderResult>"},
		{byARN, "GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", other), refused("byarn", "GetOpenIDConnectProvider", other)},
		{byARN, "ListOpenIDConnectProviders", nil, refused("byarn", "ListOpenIDConnectProviders", "*")},
		{byARN, "CreateOpenIDConnectProvider", p("Url", "https://other.example"), refused("byarn", "CreateOpenIDConnectProvider", other)},
		{byTag, "GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), "<GetOpenIDConnectProviderResult>"},
		{byNoTag, "GetOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), refused("bynotag", "GetOpenIDConnectProvider", idpARN)},
		{makes, "CreateOpenIDConnectProvider", of("https://other.example", "ops"), refused("makes", "CreateOpenIDConnectProvider", other)},
		{untagged, "CreateOpenIDConnectProvider", of("https://other.example", "eng"), refused("untagged", "TagOpenIDConnectProvider", other)},
		{makes, "CreateOpenIDConnectProvider", of("https://other.example", "eng"), "<CreateOpenIDConnectProviderResult>"},
	} {
		if got := ask(t, s, c.who, c.op, c.params...); !strings.HasPrefix(got, c.want) {
			t.Errorf("case %d, %s:\ngot  %s\nwant %s", i, c.op, got, c.want)
		}
	}
	for _, c := range append(append(providerReads(idpARN), providerWrites(idpARN)...), step{"DeleteOpenIDConnectProvider", p("OpenIDConnectProviderArn", idpARN), ""}) {
		want := "AccessDeniedException: User: arn:aws:iam::444455556666:root is not authorized to perform: iam:" + c.op + " on resource: " + idpARN + " because no resource-based policy allows the iam:" + c.op + " action"
		if got := ask(t, s, testkit.Other, c.op, c.params...); got != want {
			t.Errorf("%s from another account:\ngot  %s\nwant %s", c.op, got, want)
		}
	}
}

func TestOpenIDRecords(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	on := func(more ...string) []string { return append(p("OpenIDConnectProviderArn", idpARN), more...) }
	recorded := func(name string, value any) testkit.JSON {
		return testkit.JSON{"openIDConnectProviderArn": idpARN, name: value}
	}
	alone := testkit.JSON{"openIDConnectProviderArn": idpARN}
	for _, c := range []struct {
		op      string
		params  []string
		reads   bool
		want    testkit.JSON
		answers any
	}{
		{"CreateOpenIDConnectProvider", p("Url", idp, "ClientIDList.member.1", "app", "ThumbprintList.member.1", thumb, "Tags.member.1.Key", "a", "Tags.member.1.Value", "b"), false,
			testkit.JSON{"url": idp, "clientIDList": []any{"app"}, "thumbprintList": []any{thumb}, "tags": []any{testkit.JSON{"key": "a", "value": "b"}}}, alone},
		{"ListOpenIDConnectProviders", nil, true, nil, nil},
		{"GetOpenIDConnectProvider", on(), true, alone, nil},
		{"ListOpenIDConnectProviderTags", on("MaxItems", "7"), true, recorded("maxItems", 7.0), nil},
		{"AddClientIDToOpenIDConnectProvider", on("ClientID", "more"), false, recorded("clientID", "more"), nil},
		{"RemoveClientIDFromOpenIDConnectProvider", on("ClientID", "more"), false, recorded("clientID", "more"), nil},
		{"UpdateOpenIDConnectProviderThumbprint", on("ThumbprintList.member.1", thumb), false, recorded("thumbprintList", []any{thumb}), nil},
		{"TagOpenIDConnectProvider", on("Tags.member.1.Key", "a", "Tags.member.1.Value", "b"), false, recorded("tags", []any{testkit.JSON{"key": "a", "value": "b"}}), nil},
		{"UntagOpenIDConnectProvider", on("TagKeys.member.1", "a"), false, recorded("tagKeys", []any{"a"}), nil},
		{"DeleteOpenIDConnectProvider", on(), false, alone, nil},
	} {
		rec := s.Record(t, s.Raw(t, testkit.Root, "iam", c.op, form(c.params...)))
		got, _ := rec["requestParameters"].(testkit.JSON)
		if !reflect.DeepEqual(got, c.want) || !reflect.DeepEqual(rec["responseElements"], c.answers) || rec["readOnly"] != c.reads || rec["errorCode"] != nil {
			t.Errorf("the record of %s is %v", c.op, rec)
		}
	}
}

// A retry is answered as the first call was, also when the provider has changed since.
func TestOpenIDRetries(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	who := testkit.Root.As("one")
	made := p("Url", idp, "ClientIDList.member.1", "app")
	first := ask(t, s, who, "CreateOpenIDConnectProvider", made...)
	s.Advance(time.Minute)
	walk(t, s, providerWrites(idpARN))
	changed := ask(t, s, testkit.Root, "GetOpenIDConnectProvider", "OpenIDConnectProviderArn", idpARN)
	if again := ask(t, s, who, "CreateOpenIDConnectProvider", made...); again != first || !strings.HasPrefix(first, idpCreated) {
		t.Errorf("the creation is answered %s, first %s", again, first)
	}
	if got := ask(t, s, testkit.Root, "GetOpenIDConnectProvider", "OpenIDConnectProviderArn", idpARN); got != changed {
		t.Errorf("the creation again changed the provider: %s", got)
	}
	for range 2 {
		if got := ask(t, s, who, "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", idpARN); got != "" {
			t.Errorf("the deletion is answered %s", got)
		}
	}
}

// A role can trust a provider that the account does not have yet.
func TestRolesTrustProviders(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const trust = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Federated":"` + idpARN + `"},"Action":"sts:AssumeRoleWithWebIdentity",` +
		`"Condition":{"StringEquals":{"idp.example/realms/x:aud":"app","idp.example/realms/x:sub":"system:serviceaccount:default:app"}}}}`
	must(t, s, testkit.Root, "CreateRole", "RoleName", "web", "AssumeRolePolicyDocument", trust)
	must(t, s, testkit.Root, "CreateRole", "RoleName", "app", "AssumeRolePolicyDocument", trustRoot)
	must(t, s, testkit.Root, "UpdateAssumeRolePolicy", "RoleName", "app", "PolicyDocument", trust)
	bad := strings.Replace(trust, idpARN, idp, 1) // the URL instead of the ARN
	const refusal = "MalformedPolicyDocumentException: Federated principals must be valid domain names or SAML metadata ARNs"
	walk(t, s, []step{
		{"CreateRole", p("RoleName", "none", "AssumeRolePolicyDocument", bad), refusal}, {"UpdateAssumeRolePolicy", p("RoleName", "app", "PolicyDocument", bad), refusal},
	})
	for _, role := range []string{"web", "app"} {
		if got := must(t, s, testkit.Root, "GetRole", "RoleName", role); !strings.Contains(got, "Federated%22%3A%22arn%3Aaws%3Aiam%3A%3A111122223333%3Aoidc-provider%2Fidp.example%2Frealms%2Fx") {
			t.Errorf("the trust policy of %s: %s", role, got)
		}
	}
}
