package iamapi_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func mustAdmin(t *testing.T, s *testkit.Solo, who testkit.Caller, op, body string) testkit.Answer {
	t.Helper()
	a := s.Admin(t, who, op, body)
	if a.Refusal != nil || a.Err != nil {
		t.Fatalf("%s: %v %v", op, a.Refusal, a.Err)
	}
	return a
}

func personOf(t *testing.T, s *testkit.Solo, who testkit.Caller) *awstypes.Person {
	t.Helper()
	session, err := s.Service.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, principal, ok := session.Secret(who.AccessKey, who.Token)
	if !ok {
		t.Fatal("the session is refused")
	}
	return principal.Person
}

// farRole creates a role of the other account that both accounts may assume.
func farRole(t *testing.T, s *testkit.Solo) {
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":["111122223333","444455556666"]},"Action":"sts:AssumeRole"}}`
	role(t, s, testkit.OtherAccount, "Far", trust, allowAssume)
}

func mustSTS(t *testing.T, s *testkit.Solo, who testkit.Caller, op string, params ...string) testkit.Caller {
	t.Helper()
	got, refusal := call(t, s, who, op, params...)
	if refusal != "" {
		t.Fatal(refusal)
	}
	return got.caller()
}

func chainToFar(t *testing.T, s *testkit.Solo, who testkit.Caller) testkit.Caller {
	t.Helper()
	return mustSTS(t, s, who, "AssumeRole", "RoleArn", "arn:aws:iam::444455556666:role/Far", "RoleSessionName", "bob@example.com")
}

// linkOf returns the request that uses a new console link.
func linkOf(t *testing.T, s *testkit.Solo, who testkit.Caller) string {
	var link struct{ Token string }
	if err := json.Unmarshal(mustAdmin(t, s, who, "CreateConsoleLink", "").Raw, &link); err != nil {
		t.Fatal(err)
	}
	return `{"token":"` + link.Token + `"}`
}

// descendants returns one session of each kind that can be derived from a caller.
func descendants(t *testing.T, s *testkit.Solo, who testkit.Caller) []testkit.Caller {
	t.Helper()
	first := chainToFar(t, s, who)
	second := chainToFar(t, s, first)
	var console answer
	if err := json.Unmarshal(s.AdminAnonymous(t, "ConsoleLogin", linkOf(t, s, second)).Raw, &console); err != nil {
		t.Fatal(err)
	}
	return []testkit.Caller{first, second, console.caller(), mustSTS(t, s, second, "GetScopedCredentials", "Policy", allowKMS)}
}

func wantValid(t *testing.T, s *testkit.Solo, valid bool, sessions ...testkit.Caller) {
	t.Helper()
	for i, who := range sessions {
		if s.Known(t, who) != valid {
			t.Errorf("session %d: valid is %t", i, !valid)
		}
	}
}

func withPeople(t *testing.T) *federation {
	f := trustIssuer(t)
	f.addRoles(t)
	return f
}

func (f *federation) addRoles(t *testing.T) {
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allow(`"*"`, "*", ""))
	farRole(t, f.Solo)
}

func (f *federation) signIn(t *testing.T, claims testkit.JSON) testkit.Caller {
	t.Helper()
	got, refusal, _ := f.exchange(t, f.token(t, claims))
	if refusal != "" {
		t.Fatal(refusal)
	}
	return got.caller()
}

var adaClaims = testkit.JSON{"sub": "ada", "email": "ada@example.com", "email_verified": true}

const adaBody = `{"subject":"ada"}`

func TestSessionsCarryTheVerifiedPerson(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	for verified, email := range map[any]string{true: "ada@example.com", "true": "ada@example.com", false: "", "false": "", nil: ""} {
		ada := f.signIn(t, testkit.JSON{"sub": "ada", "email": "ada@example.com", "email_verified": verified})
		want := &awstypes.Person{Account: testkit.Account, Issuer: f.issuer.URL, Subject: "ada", Email: email}
		for i, who := range append(descendants(t, f.Solo, ada), ada) {
			if diff := cmp.Diff(want, personOf(t, f.Solo, who)); diff != "" {
				t.Errorf("email_verified=%v, session %d: -want +got:\n%s", verified, i, diff)
			}
		}
	}
}

func TestForwardedWritesAndSubcallsKeepThePerson(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	next := role(t, f.Solo, testkit.Account, "Next", trusting(testkit.Account, ""), allow(`"*"`, "*", ""))
	chained := mustSTS(t, f.Solo, f.signIn(t, adaClaims), "AssumeRole", "RoleArn", next.ARN(), "RoleSessionName", "ci")
	f.Raw(t, chained, "ssm", "PutParameter", `{"Name":"a","Value":"b","Type":"SecureString"}`)
	for _, name := range []string{"PutParameter", "Encrypt"} {
		events := slices.DeleteFunc(f.Records(t), func(r testkit.JSON) bool { return r["eventName"] != name || r["errorCode"] != nil })
		if len(events) != 1 || !strings.Contains(fmt.Sprint(events[0]["userIdentity"]), "ada@example.com") {
			t.Errorf("%s: got %v", name, events)
		}
	}
}

func TestChainedSessionsHaveNoProviderKeys(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	absent := `,"Condition":{"Null":{"` + f.issuer.Name + `:sub":"true","aws:FederatedProvider":"true","aws:SourceIdentity":"true"}}`
	next := role(t, f.Solo, testkit.Account, "Next", trusting(testkit.Account, ""), allow(`"kms:ListKeys"`, "*", absent))
	f.MustAs(t, mustSTS(t, f.Solo, f.signIn(t, adaClaims), "AssumeRole", "RoleArn", next.ARN(), "RoleSessionName", "ci"), "ListKeys", `{}`)
}

// The clock stands still, so nothing depends on a session's issue time.
func TestBlockEndsSessionsForGood(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	bob := f.signIn(t, testkit.JSON{"sub": "bob"})
	var all []testkit.Caller
	for range 2 {
		ada := f.signIn(t, adaClaims)
		sessions := append(descendants(t, f.Solo, ada), ada)
		link := linkOf(t, f.Solo, ada)
		wantValid(t, f.Solo, true, sessions...)
		all = append(all, sessions...)

		mustAdmin(t, f.Solo, bob, "BlockSubject", adaBody)
		wantValid(t, f.Solo, false, all...)
		provider, _ := f.Machine.View().OpenIDProvider(testkit.Account, f.issuer.Name)
		again := *provider
		again.ModIndex = 0
		f.Apply(t, fsm.DeleteOpenIDProvider{Account: testkit.Account, URL: f.issuer.Name})
		f.Apply(t, fsm.CreateOpenIDProvider{Provider: again})
		if _, refusal, a := f.exchange(t, f.token(t, adaClaims)); !strings.Contains(refusal, "blocked") || f.Record(t, a)["errorCode"] == nil {
			t.Errorf("a new sign-in: got %q", refusal)
		}

		mustAdmin(t, f.Solo, bob, "UnblockSubject", adaBody)
		wantValid(t, f.Solo, false, all...)
		if f.AdminAnonymous(t, "ConsoleLogin", link).Refusal == nil {
			t.Error("a link from before the block works")
		}
	}
}

func TestBlockIsPerAccountAndIssuer(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	ada := f.signIn(t, adaClaims)
	mustAdmin(t, f.Solo, testkit.Other, "BlockSubject", `{"subject":"ada","force":true,"issuer":"`+f.issuer.URL+`"}`)
	mustAdmin(t, f.Solo, testkit.Root, "BlockSubject", `{"subject":"ada","force":true,"issuer":"`+f.issuer.URL+`/other"}`)
	if a := f.Admin(t, ada, "BlockSubject", adaBody); a.Refusal == nil || a.Refusal.Code != awstypes.CodeConflict {
		t.Errorf("blocking oneself: got %v", a.Refusal)
	}
	wantValid(t, f.Solo, true, ada)
	mustAdmin(t, f.Solo, testkit.Root, "BlockSubject", `{"subject":"ada","issuer":"`+f.issuer.Name+`/"}`)
	wantValid(t, f.Solo, false, ada)
}

func TestBlockByTheProvidersARN(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	ada := f.signIn(t, adaClaims)
	body := `{"subject":"ada","force":true,"issuer":"arn:aws:iam::` + testkit.Account + `:oidc-provider/` + f.issuer.Name + `"}`
	if a := f.Admin(t, testkit.Other, "BlockSubject", body); a.Refusal == nil || a.Refusal.Code != awstypes.CodeValidation {
		t.Errorf("another account's provider: got %v", a.Refusal)
	}
	mustAdmin(t, f.Solo, testkit.Root, "BlockSubject", body)
	wantValid(t, f.Solo, false, ada)
}

func TestBlockStopsAWriteThatWasAlreadyDecided(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	ada := f.signIn(t, adaClaims)
	f.Fault = func(fsm.Command) error {
		f.Fault = nil
		f.Apply(t, fsm.BlockSubject{Account: testkit.Account, Issuer: f.issuer.URL, Subject: "ada"})
		return nil
	}
	if a := f.Call(t, ada, "CreateKey", `{}`); a.Refusal == nil || f.Machine.Snapshot().Keys() != 0 {
		t.Errorf("got %v, %v", a.Refusal, a.Err)
	}
}

func TestBlockOfASAMLSubject(t *testing.T) {
	t.Parallel()
	s := trustCorp(t)
	role(t, s, testkit.Account, "/svc/App", samlTrust(bySAML, ""), allowAssume)
	farRole(t, s)
	alice := sessionOf(t, logIn(t, s, forApp(s))).caller()
	chained := chainToFar(t, s, alice)
	if got := *personOf(t, s, chained); got != (awstypes.Person{Account: testkit.Account, Issuer: corpARN, Subject: "alice"}) {
		t.Errorf("got %+v", got)
	}
	mustAdmin(t, s, testkit.Root, "BlockSubject", `{"subject":"alice"}`)
	wantValid(t, s, false, alice, chained)
	if a := logIn(t, s, forApp(s)); a.Refusal == nil || !strings.Contains(a.Refusal.Message, "blocked") {
		t.Errorf("a new sign-in: got %v", a.Refusal)
	}
}

func TestRoleSessionsEndOnlyWithPeople(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	farRole(t, s)
	for path, outlives := range map[string]bool{"/kmsd-user/": false, "/": true, "/a:user/kmsd-user/": true} {
		user := s.NewIdentity(t, fsm.KindUser, testkit.Account, path+"ada", allowAssume)
		key := s.NewUserKey(t, user)
		sessions := append(descendants(t, s, key), chainToFar(t, s, mustSTS(t, s, key, "GetSessionToken")))
		must(t, s, testkit.Root, "DeleteAccessKey", "UserName", "ada", "AccessKeyId", key.AccessKey)
		for _, who := range sessions {
			if got := *personOf(t, s, who); got != (awstypes.Person{Account: testkit.Account, Subject: user.ID, UserARN: user.ARN()}) {
				t.Errorf("got %+v", got)
			}
		}
		must(t, s, testkit.Root, "DeleteUserPolicy", "UserName", "ada", "PolicyName", user.Inline[0].Name)
		must(t, s, testkit.Root, "DeleteUser", "UserName", "ada")
		wantValid(t, s, outlives, sessions...)
	}
}

func TestListOwnTeams(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	for i := range 200 {
		trust := f.trust(exchange, fmt.Sprintf(`"ForAnyValue:StringEquals":{"%%s:groups":"g%d"}`, i))
		role(t, f.Solo, testkit.Account, fmt.Sprint("/kmsd-team/team-t", i), trust, allowKMS)
	}
	token := f.token(t, testkit.JSON{"sub": "ada", "email": "unverified@example.com", "groups": []string{"g1", "g99"}})
	a := f.AdminAnonymous(t, "ListOwnTeams", `{"token":"`+token+`"}`)
	var got admin.ListOwnTeamsResponse
	if err := json.Unmarshal(a.Raw, &got); err != nil {
		t.Fatal(a.Refusal, a.Err)
	}
	const arn = "arn:aws:iam::111122223333:role/kmsd-team/team-"
	want := admin.ListOwnTeamsResponse{
		AccountID: testkit.Account, Subject: "ada", Groups: []string{"g1", "g99"},
		Teams: []admin.OwnTeam{{Name: "t1", RoleARN: arn + "t1"}, {Name: "t99", RoleARN: arn + "t99"}},
	}
	if diff := cmp.Diff(want, got); diff != "" || f.Record(t, a)["errorCode"] != nil || f.CountInAuditLog(t, token) > 0 {
		t.Errorf("-want +got:\n%s\nthe record: %v", diff, f.Record(t, a))
	}
	mustAdmin(t, f.Solo, testkit.Root, "BlockSubject", adaBody)
	for text, code := range map[string]string{
		token:                                  awstypes.CodeAccessDenied,
		token + `","accountId":"444455556666`:  awstypes.CodeInvalidIdentityToken,
		token[:len(token)-8]:                   awstypes.CodeInvalidIdentityToken,
		f.token(t, testkit.JSON{"aud": "app"}): awstypes.CodeInvalidIdentityToken,
		strings.Repeat("a", 20_001):            awstypes.CodeValidation,
	} {
		if a := f.AdminAnonymous(t, "ListOwnTeams", `{"token":"`+text+`"}`); a.Refusal == nil || a.Refusal.Code != code {
			t.Errorf("got %v, want %s", a.Refusal, code)
		}
	}
}

// With a public issuer, anyone has a valid token.
func TestStrangersWithoutATeamCannotFillTheAuditLog(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/kmsd-team/team-shop", f.trust(exchange, `"StringEquals":{"%s:sub":"ada"}`), allowKMS)
	for subject, want := range map[string]int{"stranger": 20, "ada": 30} {
		body := `{"token":"` + f.token(t, testkit.JSON{"sub": subject}) + `"}`
		for range 30 {
			if a := f.AdminAnonymous(t, "ListOwnTeams", body); a.Refusal != nil {
				t.Fatal(a.Refusal)
			}
		}
		if got := f.CountInAuditLog(t, `"userName":"`+subject+`"`); got != want {
			t.Errorf("%s has %d records, want %d", subject, got, want)
		}
	}
}

func TestSignInRecordsAMRAndACR(t *testing.T) {
	t.Parallel()
	f := withPeople(t)
	const team = "arn:aws:iam::111122223333:role/kmsd-team/team-strict"
	role(t, f.Solo, testkit.Account, "/kmsd-team/team-strict", f.trust(exchange, `"StringEquals":{"%s:acr":"2"}`), allowKMS)
	const hostile = "\x1b[2J\n\"}"
	long := "a" + strings.Repeat("é", 1000)
	cut := long[:1023] + "…"
	for _, tt := range []struct {
		claims   testkit.JSON
		amr, acr any
		admitted bool
	}{
		{testkit.JSON{"amr": []string{"pwd", "mfa"}, "acr": "2"}, []any{"pwd", "mfa"}, "2", true},
		{testkit.JSON{"amr": "mfa", "acr": 2}, []any{"mfa"}, "2", true},
		{testkit.JSON{"amr": []string{"pwd"}, "acr": "1"}, []any{"pwd"}, "1", false},
		{testkit.JSON{}, nil, nil, false},
		{testkit.JSON{"amr": []string{hostile}, "acr": hostile}, []any{hostile}, hostile, false},
		{testkit.JSON{"AMR": []string{long}, "acr": long}, []any{cut}, cut, false},
	} {
		token := f.token(t, tt.claims)
		_, refusal, exchanged := f.exchange(t, token, "RoleArn", team)
		if (refusal == "") != tt.admitted {
			t.Errorf("%.80v: got the refusal %q", tt.claims, refusal)
		}
		for _, a := range []testkit.Answer{exchanged, f.AdminAnonymous(t, "ListOwnTeams", `{"token":"`+token+`"}`)} {
			got, _ := f.Record(t, a)["additionalEventData"].(testkit.JSON)
			if count, ok := got["admittingTeams"]; ok != (a.RequestID != exchanged.RequestID) || ok && (fmt.Sprint(count) != "0") != tt.admitted {
				t.Errorf("%.80v: got %v admitting teams", tt.claims, count)
			}
			if diff := cmp.Diff([]any{tt.amr, tt.acr}, []any{got["amr"], got["acr"]}); diff != "" {
				t.Errorf("%.80v: -want +got:\n%s", tt.claims, diff)
			}
		}
	}
}
