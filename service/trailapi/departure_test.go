package trailapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const bobARN = "arn:aws:iam::" + testkit.Account + ":user/bob"

func (s *readSite) bobID() string {
	bob, _ := s.Machine.View().IdentityNamed(testkit.Account, fsm.KindUser, "bob")
	return bob.ID
}

// report returns the concatenated pages of the report on bob.
func (s *readSite) report(who testkit.Caller) admin.GetDepartureReportResponse {
	s.t.Helper()
	return s.reportOn(who, admin.GetDepartureReportRequest{User: new(s.bobID())})
}

func (s *readSite) reportOn(who testkit.Caller, in admin.GetDepartureReportRequest) (all admin.GetDepartureReportResponse) {
	s.t.Helper()
	for in.Marker == nil || *in.Marker != "" {
		s.Advance(time.Second)
		body, _ := json.Marshal(in)
		a := s.Admin(s.t, who, "GetDepartureReport", string(body))
		var page admin.GetDepartureReportResponse
		if err := json.Unmarshal(a.Raw, &page); err != nil {
			s.t.Fatal(a.Refusal, a.Err)
		}
		all.Teams = append(all.Teams, page.Teams...)
		all.AnyTeam = all.AnyTeam || page.AnyTeam
		all.Values = append(all.Values, page.Values...)
		all.Keys = append(all.Keys, page.Keys...)
		all.Shares = append(all.Shares, page.Shares...)
		all.NotEnded = append(all.NotEnded, page.NotEnded...)
		all.Dependents = append(all.Dependents, page.Dependents...)
		all.NotSearched = append(all.NotSearched, page.NotSearched...)
		all.NotChecked = append(all.NotChecked, page.NotChecked...)
		all.Addresses = append(all.Addresses, page.Addresses...)
		all.MoreAddresses = all.MoreAddresses || page.MoreAddresses
		in.Marker = &page.NextMarker
	}
	return all
}

func TestStoredValuesCountAsKnown(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	token := strings.Repeat("2", 32)
	for name := range strings.FieldsSeq("put updated described tokenless") {
		s.do(testkit.Root, "CreateSecret", `"Name":%q,"SecretString":"a"`, name)
	}
	s.Advance(time.Second)
	s.do(s.bob, "CreateSecret", `"Name":"created","SecretString":"b","ClientRequestToken":%q`, token)
	s.do(s.bob, "CreateSecret", `"Name":"replaced","SecretString":"b"`)
	s.do(s.bob, "CreateSecret", `"Name":"empty","ClientRequestToken":%q`, token)
	s.do(s.bob, "GetSecretValue", `"SecretId":"put"`)
	s.do(s.bob, "PutSecretValue", `"SecretId":"put","SecretString":"b","ClientRequestToken":%q`, token)
	s.do(s.bob, "PutSecretValue", `"SecretId":"tokenless","SecretString":"b"`)
	s.do(s.bob, "UpdateSecret", `"SecretId":"updated","SecretString":"b","ClientRequestToken":%q`, token)
	s.do(s.bob, "UpdateSecret", `"SecretId":"described","Description":"b","ClientRequestToken":%q`, token)
	s.do(s.bob, "PutParameter", `"Name":"/typed","Type":"SecureString","Value":"b"`)
	s.do(s.bob, "PutParameter", `"Name":"/replaced","Type":"String","Value":"b"`)
	s.Advance(time.Second)
	s.do(testkit.Root, "PutSecretValue", `"SecretId":"replaced","SecretString":"c"`)
	s.put("/replaced", "String", "c")
	key := s.NewKey(t)
	s.NewAlias(t, "alias/shop", key)
	s.MustAs(t, s.bob, "Decrypt", testkit.JSON{"CiphertextBlob": s.NewBlob(t, key)})
	s.MustAs(t, s.bob, "DescribeKey", testkit.JSON{"KeyId": s.NewKey(t)})

	report := s.report(testkit.Root)
	got := map[string]string{}
	for _, v := range report.Values {
		got[v.State] += v.Name + " "
	}
	if diff := cmp.Diff(map[string]string{"unchanged": "created put tokenless updated /typed ", "changed": "replaced /replaced "}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if k := report.Keys; len(k) != 1 || k[0].Alias != "alias/shop" || !slices.Equal(k[0].Operations, []string{"Decrypt"}) {
		t.Errorf("got the keys %+v", k)
	}
	auditor, _ := s.NewUser(t, testkit.Account, "auditor", allowing(`"cloudtrail:LookupEvents"`))
	if k := s.report(auditor).Keys; len(k) != 1 || k[0].Alias != "" {
		t.Errorf("without kms:ListAliases, got the keys %+v", k)
	}
	if other := s.report(testkit.Other); len(other.Values)+len(other.Keys) > 0 {
		t.Errorf("another account got %+v", other)
	}
}

func statement(effect, principal, action, more string) string {
	return fmt.Sprintf(`{"Effect":%q,"Principal":{"AWS":%q},"Action":%q,"Resource":"*"%s}`, effect, principal, action, more)
}

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

func (s *readSite) keyWith(who testkit.Caller, statements ...string) string {
	return s.MustAs(s.t, who, "CreateKey", testkit.JSON{"Policy": policyOf(statements...)})["KeyMetadata"].(testkit.JSON)["Arn"].(string)
}

// wantDependents checks that each resource has one effect, which contains a text.
func wantDependents(t *testing.T, report admin.GetDepartureReportResponse, want map[string]string) {
	t.Helper()
	for _, d := range report.Dependents {
		if want[d.ARN] == "" || !strings.Contains(d.Effect, want[d.ARN]) {
			t.Errorf("got %+v, want %q", d, want[d.ARN])
		}
	}
	if len(report.Dependents) != len(want) {
		t.Errorf("got %d dependents, want %d: %.2000v", len(report.Dependents), len(want), fmt.Sprint(report.Dependents))
	}
}

func TestDependentsAreLimitedToWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s, root := newReadSite(t), testkit.Root
	account := statement("Allow", testkit.Account, "kms:*", "")
	only := s.keyWith(s.bob.In("eu-west-1"), statement("Allow", bobARN, "kms:*", ""))
	granted := s.keyWith(root, account)
	s.Must(t, "CreateGrant", testkit.JSON{"KeyId": granted, "GranteePrincipal": bobARN, "Operations": []string{"Decrypt"}})
	s.do(root, "CreateSecret", `"Name":"shared","SecretString":"a"`)
	s.do(root, "PutResourcePolicy", `"SecretId":"shared","ResourcePolicy":%q`, policyOf(statement("Allow", bobARN, "secretsmanager:GetSecretValue", "")))
	secret, _ := s.Machine.View().Secret(testkit.Account, testkit.Region, "shared")
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "deploy")
	s.SetTrust(t, role.ID, policyOf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"`+s.bobID()+`"}}`))
	want := map[string]string{only: "reset-policy", granted: "grants", secret.ARN(): "gives them access", role.ARN(): "gives them access"}
	want[s.keyWith(root, account, statement("Allow", bobARN, "kms:*", ""))] = "gives them access"
	want[s.keyWith(root, account, statement("Deny", bobARN, "kms:Decrypt", ""))] = "Deny"
	want[s.keyWith(root, account, statement("Deny", "*", "kms:Decrypt", `,"Condition":{"ArnNotEquals":{"aws:PrincipalArn":"`+bobARN+`"}}`))] = "condition"
	bySubject := s.keyWith(root, account, statement("Deny", "*", "kms:Decrypt", `,"Condition":{"StringNotEquals":{"id.example.com:sub":"bob"}}`))

	report := s.report(root)
	wantDependents(t, report, want)
	if len(report.NotChecked) > 0 {
		t.Errorf("got %q", report.NotChecked)
	}
	subject := admin.GetDepartureReportRequest{Issuer: new("https://id.example.com/"), Subject: new("bob")}
	wantDependents(t, s.reportOn(root, subject), map[string]string{bySubject: "condition"})
	subject.Issuer = new("https://other.example.com")
	wantDependents(t, s.reportOn(root, subject), nil)
	wantDependents(t, s.report(testkit.Other), nil)

	delete(want, only)
	for name, c := range map[string]struct {
		actions string
		want    map[string]string
	}{
		"cannotList":    {`"kms:GetKeyPolicy","kms:ListGrants","secretsmanager:GetResourcePolicy"`, nil},
		"cannotRead":    {`"kms:ListKeys","secretsmanager:ListSecrets"`, nil},
		"cannotExplain": {`"kms:*","secretsmanager:*","iam:ListRoles"`, want},
	} {
		caller, _ := s.NewUser(t, testkit.Account, name, allowing(`"cloudtrail:LookupEvents",`+c.actions))
		report := s.report(caller)
		wantDependents(t, report, c.want)
		if !strings.Contains(fmt.Sprint(report.NotChecked), "may not list or read") {
			t.Errorf("%s: got %q", name, report.NotChecked)
		}
	}
}

func TestReportFillsSeveralPages(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	s := newReadSite(t)
	want := map[string]string{}
	for i := range 4000 {
		who := s.bob.In([]string{"eu-west-1", "us-west-2"}[i%2])
		want[s.keyWith(who, statement("Allow", bobARN, "kms:*", ""))] = "reset-policy"
		s.Advance(time.Second)
	}
	report := s.report(testkit.Root)
	wantDependents(t, report, want)
	created := map[string]bool{}
	for _, l := range report.NotEnded {
		created[l.What] = true
	}
	if len(created) != len(want) {
		t.Errorf("the report has %d of %d new keys", len(created), len(want))
	}
}

func TestRevokedGrantsAreNoLeftovers(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	key := s.NewKeyOf(t, s.bob)
	grant := s.MustAs(t, s.bob, "CreateGrant", testkit.JSON{"KeyId": key, "GranteePrincipal": awstypes.RootARN(testkit.OtherAccount), "Operations": []string{"Decrypt"}})
	if got := s.report(testkit.Root).NotEnded; len(got) != 1 || !strings.Contains(got[0].What, grant["GrantId"].(string)) {
		t.Errorf("got %+v", got)
	}
	s.Must(t, "RevokeGrant", testkit.JSON{"KeyId": key, "GrantId": grant["GrantId"]})
	if got := s.report(testkit.Root).NotEnded; len(got) != 0 {
		t.Errorf("got %+v", got)
	}
}

func TestReportNamesTheOtherOwnersOfDeletedKeys(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	createAndDelete := func(user string) {
		created := s.Raw(t, s.bob, "iam", "CreateAccessKey", "UserName="+user)
		id := regexp.MustCompile(`AKIA\w{16}`).FindString(string(created.Raw))
		if a := s.Raw(t, s.bob, "iam", "DeleteAccessKey", "UserName="+user+"&AccessKeyId="+id); a.Err != nil || a.Refusal != nil {
			t.Fatal(a.Err, a.Refusal)
		}
	}
	createAndDelete("bob")
	if got := s.report(testkit.Root).NotChecked; len(got) > 0 {
		t.Errorf("for the person's own key, got %q", got)
	}
	for i := range 202 {
		name := fmt.Sprintf("job%03d", i)
		s.NewUser(t, testkit.Account, name)
		createAndDelete(name)
	}
	report := s.report(testkit.Root)
	if len(report.NotEnded) > 0 || !strings.Contains(fmt.Sprint(report.NotChecked), "job199, and 2 more") {
		t.Errorf("got %+v and %q", report.NotEnded, report.NotChecked)
	}
}

func TestReportNamesSessionsFromBeforeTheUpgrade(t *testing.T) {
	t.Parallel()
	s := &readSite{Solo: testkit.Start(t), t: t}
	s.bob, _ = s.NewUser(t, testkit.Account, awstypes.PeoplePath+"bob", allowing(`"*"`))
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "chained")
	s.SetTrust(t, role.ID, policyOf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"`+awstypes.RootARN(testkit.Account)+`"}}`))
	a := s.Raw(t, s.bob, "sts", "AssumeRole", url.Values{"RoleArn": {role.ARN()}, "RoleSessionName": {"any"}}.Encode())
	accessKey := s.Record(t, a)["responseElements"].(testkit.JSON)["credentials"].(testkit.JSON)["accessKeyId"].(string)
	s.searchWith(func(ctx context.Context, q *search.Query, visit func(*search.Event)) (int64, error) {
		return s.index().Scan(ctx, q, func(e *search.Event) {
			e.Response = bytes.ReplaceAll(e.Response, []byte("kmsdNamesPerson"), []byte("other")) // as before cluster version 13
			visit(e)
		})
	})
	got := fmt.Sprint(s.report(testkit.Root).NotEnded)
	for _, want := range []string{"assumed-role/chained/any", accessKey, "revoke-sessions"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	s.Advance(time.Hour)
	if report := s.report(testkit.Root); len(report.NotEnded) > 0 || !strings.Contains(fmt.Sprint(report.NotChecked), role.ARN()) {
		t.Errorf("after the session has expired, got %+v", report)
	}
}

func TestReportOnMissingRecordsGivesOneCauseAndOneRemedy(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	s.searchWith(s.index().Scan, admin.MissingRecords{From: new(s.Now())})
	report := s.report(testkit.Root)
	want := []string{
		"Records of a node that is down or behind. Search again when all nodes run.",
		"Some of what they set up or used may be missing, because this node lacks audit records.",
	}
	if got := slices.Concat(report.NotSearched, report.NotChecked); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestReportRejectsMalformedRequests(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	user := `"user":"` + s.bobID() + `"`
	for members, want := range map[string]string{
		``: awstypes.CodeValidation, `"user":"bob"`: awstypes.CodeValidation, `"subject":"bob"`: awstypes.CodeValidation,
		user + `,"subject":"a"`: awstypes.CodeValidation, user + `,"marker":"x"`: awstypes.CodeInvalidMarker,
		`"user":"` + awstypes.RootARN(testkit.OtherAccount) + `"`:          awstypes.CodeValidation,
		`"user":"` + awstypes.RootARN(testkit.Account) + `","subject":"a"`: awstypes.CodeValidation,
	} {
		if got := s.Admin(t, testkit.Root, "GetDepartureReport", "{"+members+"}").Refusal; got == nil || got.Code != want {
			t.Errorf("%s: got %v, want %s", members, got, want)
		}
	}
}
