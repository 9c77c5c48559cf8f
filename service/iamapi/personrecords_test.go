package iamapi_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func adminResult[T any](t *testing.T, a testkit.Answer) (out T) {
	t.Helper()
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		t.Fatal(a.Refusal, a.Err, err)
	}
	return out
}

// wantSearch compares the names of the events that a search finds, oldest first, and returns their records.
func wantSearch(t *testing.T, s *testkit.Solo, who testkit.Caller, members, want string) (records string) {
	t.Helper()
	s.Advance(time.Second)
	var names []string
	for _, found := range slices.Backward(adminResult[admin.SearchEventsResponse](t, s.Admin(t, who, "SearchEvents", "{"+members+"}")).Events) {
		names = append(names, adminResult[struct{ EventName string }](t, testkit.Answer{Raw: []byte(found.Record)}).EventName)
		records += found.Record
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("%s: got %q, want %q", members, got, want)
	}
	return records
}

func (f *federation) sessionWith(t *testing.T, claims testkit.JSON, params ...string) testkit.Caller {
	t.Helper()
	got, refusal, _ := f.exchange(t, f.token(t, claims), params...)
	if refusal != "" {
		t.Fatal(refusal)
	}
	return got.caller()
}

func sessionFrom(t *testing.T, s *testkit.Solo, who testkit.Caller, op string, params ...string) testkit.Caller {
	t.Helper()
	got, refusal := call(t, s, who, op, params...)
	if refusal != "" {
		t.Fatal(refusal)
	}
	return got.caller()
}

func TestSearchesFindOnlyTheVerifiedPerson(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	s, all := f.Solo, allow(`"*"`, "*", "")
	role(t, s, testkit.Account, "/svc/App", f.trust(exchange, ""), all)
	next := role(t, s, testkit.Account, "next", trusting(testkit.Account, ""), all).ARN()
	ada := f.sessionWith(t, testkit.JSON{"sub": "id-1", "email": "Ada@example.com", "email_verified": true})
	s.MustAs(t, ada, "ListKeys", "{}")
	chained := sessionFrom(t, s, ada, "AssumeRole", "RoleArn", next, "RoleSessionName", "bob")
	link := adminResult[struct{ Token string }](t, s.Admin(t, chained, "CreateConsoleLink", "{}"))
	console := adminResult[admin.ConsoleLoginResponse](t, s.AdminAnonymous(t, "ConsoleLogin", `{"token":"`+link.Token+`"}`))
	s.NewKeyOf(t, testkit.Caller{AccessKey: console.AccessKeyID, Token: awstypes.SessionToken(console.SessionToken), Region: testkit.Region})

	for _, name := range []string{"id-1", "ada@example.com"} {
		other := f.sessionWith(t, testkit.JSON{"sub": "id-2", "email": "ada@example.com"}, "RoleSessionName", name)
		other = sessionFrom(t, s, other, "AssumeRole", "RoleArn", next, "RoleSessionName", name, "SourceIdentity", name,
			"Tags.member.1.Key", "email", "Tags.member.1.Value", name)
		s.MustAs(t, other, "ListAliases", "{}")
		namesake, _ := s.NewUser(t, testkit.Account, name, all)
		s.MustAs(t, namesake, "ListAliases", "{}")
	}
	const hers = "AssumeRoleWithWebIdentity ListKeys AssumeRole CreateConsoleLink ConsoleLogin CreateKey"
	for members, want := range map[string]string{
		`"subject":"id-1"`:                                      hers,
		`"email":"ADA@example.com"`:                             hers,
		`"principal":"Ada@example.com"`:                         hers,
		`"subject":"id-1","issuer":"` + f.issuer.URL + `/"`:     hers,
		`"subject":"id-1","issuer":"` + f.provider + `"`:        hers,
		`"subject":"id-1","issuer":"https://other.example.com"`: "",
		`"subject":"ada@example.com"`:                           "",
		`"user":"bob"`:                                          "",
		`"principal":"id-1","source":"kms.amazonaws.com"`:       "ListKeys CreateKey ListAliases ListAliases",
	} {
		wantSearch(t, s, testkit.Root, members, want)
	}

	// The owner of a key learns nothing of her, and the owner of a role only her subject.
	key := s.MustAs(t, testkit.Other, "CreateKey", testkit.JSON{"Policy": allow(`"kms:*"`, "*", `,"Principal":{"AWS":"*"}`)})
	s.MustAs(t, ada, "DescribeKey", testkit.JSON{"KeyId": key["KeyMetadata"].(testkit.JSON)["Arn"]})
	guest := role(t, s, testkit.OtherAccount, "guest", trusting(testkit.Account, ""), all).ARN()
	s.MustAs(t, sessionFrom(t, s, ada, "AssumeRole", "RoleArn", guest, "RoleSessionName", "visit"), "ListKeys", "{}")
	records := wantSearch(t, s, testkit.Other, "", "CreateKey DescribeKey AssumeRole ListKeys")
	if strings.Count(records, `"id-1"`) != 1 || strings.Contains(records, "@") {
		t.Errorf("the other account sees %s", records)
	}
	wantSearch(t, s, testkit.Other, `"subject":"id-1"`, "ListKeys")
	page := adminResult[admin.SearchEventsResponse](t, s.Admin(t, testkit.Root, "SearchEvents", `{"valuesRead":true,"subject":"id-1"}`))
	if got := page.ValuesRead.NotSearched; len(got) != 1 || !strings.Contains(got[0], testkit.OtherAccount) {
		t.Errorf("not searched: %q", got)
	}
}

func TestSearchesFindAUsersSessions(t *testing.T) {
	t.Parallel()
	s, all := testkit.Start(t), allow(`"*"`, "*", "")
	bob, id := s.NewUser(t, testkit.Account, "/staff/bob", all)
	namesake, _ := s.NewUser(t, testkit.Account, id, all)
	s.MustAs(t, namesake, "ListAliases", "{}")
	next := role(t, s, testkit.Account, "next", trusting(testkit.Account, ""), all).ARN()
	s.Raw(t, testkit.Root, "ssm", "PutParameter", `{"Name":"p","Value":"v","Type":"String"}`)
	first := sessionFrom(t, s, bob, "AssumeRole", "RoleArn", next, "RoleSessionName", "one")
	s.Raw(t, first, "ssm", "GetParameter", `{"Name":"p"}`)
	s.NewKeyOf(t, sessionFrom(t, s, first, "AssumeRole", "RoleArn", next, "RoleSessionName", "two"))
	s.MustAs(t, sessionFrom(t, s, bob, "GetFederationToken", "Name", "three", "Policy", all), "ListKeys", "{}")

	want := "AssumeRole GetParameter AssumeRole CreateKey GetFederationToken ListKeys"
	for _, name := range []string{"bob", id, "arn:aws:iam::" + testkit.Account + ":user/staff/bob"} {
		wantSearch(t, s, testkit.Root, `"user":"`+name+`"`, want)
	}
	wantSearch(t, s, testkit.Root, `"principal":"bob"`, want)
	wantSearch(t, s, testkit.Root, `"subject":"`+id+`"`, "")
	page := adminResult[admin.SearchEventsResponse](t, s.Admin(t, testkit.Root, "SearchEvents", `{"valuesRead":true,"user":"bob"}`))
	if len(page.ValuesRead.Values) != 1 || page.Incomplete {
		t.Errorf("got %+v", page.ValuesRead)
	}
}

// A new leader writes a record from its replicated form.
func TestReplicatedRecordNamesThePerson(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	f := trustIssuerIn(t, s)
	role(t, s, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	s.NewKeyOf(t, f.sessionWith(t, nil))
	pending := s.Machine.View().PendingAudit(0, 10)
	record, err := audit.DecodeRecord(pending[len(pending)-1].Record)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(record.AppendJSON(nil)); !strings.Contains(got, subject) {
		t.Errorf("got %s", got)
	}
	wantSearch(t, s, testkit.Root, `"subject":"`+subject+`"`, "AssumeRoleWithWebIdentity CreateKey")
}

func TestExplanationsKnowTheRecordedSubject(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	key := testkit.JSON{"KeyId": f.NewKey(t)}
	ada := f.sessionWith(t, testkit.JSON{"sub": "id-1"})
	f.MustAs(t, ada, "DescribeKey", key)
	f.MustAs(t, f.sessionWith(t, testkit.JSON{"sub": "id-2"}, "RoleSessionName", "id-1"), "DescribeKey", key)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*","Condition":{"StringEquals":{"` + f.issuer.Name + `:sub":"id-1"}}}]}`
	body, _ := json.Marshal(testkit.JSON{"keyId": key["KeyId"], "policy": policy})
	replay := adminResult[admin.ReplayKeyPolicyResponse](t, f.Admin(t, testkit.Root, "ReplayKeyPolicy", string(body)))
	if got := replay.Changes; len(got) != 1 || got[0].Effect != "refused" || got[0].Count != 1 {
		t.Errorf("got %+v", got)
	}
	f.Must(t, "PutKeyPolicy", testkit.JSON{"KeyId": key["KeyId"], "Policy": policy})
	event := f.Record(t, f.Call(t, ada, "DescribeKey", key))["eventID"].(string)
	if got := adminResult[admin.ExplainDenialResponse](t, f.Admin(t, testkit.Root, "ExplainDenial", `{"eventId":"`+event+`"}`)); got.Decision != "denied" {
		t.Errorf("got %+v", got)
	}
}
