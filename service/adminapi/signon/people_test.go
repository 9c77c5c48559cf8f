package signon_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	ownIssuer   = "https://id.example.com"
	otherIssuer = "https://other.example.com"
)

// A signIn without a session was refused.
type signIn struct{ subject, email, session, client, issuer, region string }

func (s signIn) record(second int64) []byte {
	response := "null"
	if s.session != "" {
		response = fmt.Sprintf(`{"assumedRoleUser":{"arn":"arn:aws:sts::1:assumed-role/team/%s"},"audience":%q}`, s.session, cmp.Or(s.client, "web"))
	}
	return fmt.Appendf(nil, `{"userIdentity":{"type":"WebIdentityUser","kmsdPerson":{"accountId":%q,"issuer":%q,"subject":%q,"email":%q}},
"eventTime":%q,"eventSource":"sts.amazonaws.com","eventName":"AssumeRoleWithWebIdentity","awsRegion":%q,"responseElements":%s,"recipientAccountId":%[1]q}`,
		testkit.Account, cmp.Or(s.issuer, ownIssuer), s.subject, s.email, time.Unix(second, 0).Format(time.RFC3339), cmp.Or(s.region, testkit.Region), response)
}

// withSignIns starts a node with two clients. Its log has the sign-ins, newest first, and yields a limited number for each page.
func withSignIns(t *testing.T, perPage int, log ...signIn) *testkit.Solo {
	return withSignOn(t, nil, perPage, log...)
}

func withSignOn(t *testing.T, signOn *admin.SignOn, perPage int, log ...signIn) *testkit.Solo {
	records := inventory.Records{Missing: func(*fsm.View, int64, int64) []admin.MissingRecords { return nil }}
	records.Scan = func(_ context.Context, q *search.Query, visit func(*search.Event)) (int64, error) {
		visited := 0
		for i, s := range log {
			var e search.Event
			if err := e.Parse([]byte(strings.ReplaceAll(string(s.record(int64(1000-i))), "\n", ""))); err != nil {
				return 0, err
			}
			if (q.To != 0 && e.Time > q.To) || !e.Matches(q.Conditions) {
				continue
			}
			if visited == perPage {
				return e.Time + 1, nil
			}
			visited++
			visit(&e)
		}
		return 0, nil
	}
	s := testkit.Start(t)
	for _, a := range []testkit.Answer{
		s.Raw(t, testkit.Root, "iam", "CreateOpenIDConnectProvider", "Url="+ownIssuer+"&ClientIDList.member.1=web&ClientIDList.member.2=terminal"),
		s.Admin(t, testkit.Root, "BlockSubject", `{"subject":"gone"}`),
	} {
		if a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
	}
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		cfg.Operations = replaceOperations(cfg.Operations, signon.Operations(signOn, nil, records))
	})
	return s
}

func replaceOperations(ops, with []*service.Operation) []*service.Operation {
	for _, op := range with {
		ops = slices.DeleteFunc(ops, func(r *service.Operation) bool { return r.Name == op.Name })
	}
	return append(ops, with...)
}

// find returns the last page, and its matches as SUBJECT:MATCH. A * marks the chosen ones, and a - the blocked ones.
func find(t *testing.T, s *testkit.Solo, who testkit.Caller, in admin.FindPersonRequest) (admin.FindPersonResponse, string) {
	t.Helper()
	var page admin.FindPersonResponse
	for in.Marker == nil || *in.Marker != "" {
		s.Advance(time.Second)
		body, _ := json.Marshal(in)
		a := s.Admin(t, who, "FindPerson", string(body))
		page = admin.FindPersonResponse{}
		if err := json.Unmarshal(a.Raw, &page); err != nil {
			t.Fatal(a.Refusal, a.Err)
		}
		in.Marker = new(page.NextMarker)
	}
	var names []string
	for _, m := range page.Matches {
		names = append(names, m.Subject+":"+m.Match+map[bool]string{true: "*"}[m.Chosen]+map[bool]string{true: "-"}[m.Blocked])
	}
	return page, strings.Join(names, " ")
}

func TestFindPerson(t *testing.T) {
	t.Parallel()
	s := withSignIns(t, 100,
		signIn{subject: "a1", email: "Ada@example.com", session: "any"},
		signIn{subject: "a2", email: "ada@example.com", session: "any", client: "terminal"},
		signIn{subject: "a3", email: "ada@example.com", issuer: otherIssuer},
		signIn{subject: "claims", email: "eve@example.com", session: "ADA@example.com"},
		signIn{subject: "o1", session: "o-neil@example.com"},
		signIn{subject: "o2", session: "o-neil@example.com", client: "terminal"},
		signIn{subject: "l1", session: "lee"},
		signIn{subject: "gone", session: "lee", client: "terminal"},
		signIn{subject: "far", email: "far@example.com", session: "any", issuer: otherIssuer},
	)
	s.NewUser(t, testkit.Account, "lee")
	for _, c := range []struct {
		in            admin.FindPersonRequest
		want, clients string
	}{
		{admin.FindPersonRequest{Name: "ada@Example.com"}, "a1:verified* a2:verified* a3:verified claims:unverified", ""},
		{admin.FindPersonRequest{Name: "ada@example.com", Issuer: otherIssuer, VerifiedOnly: true}, "a1:verified a2:verified a3:verified*", ""},
		{admin.FindPersonRequest{Name: "far@example.com"}, "far:verified*", ""},
		{admin.FindPersonRequest{Name: "eve@example.com", Exact: true}, "claims:verified", "web"},
		{admin.FindPersonRequest{Name: "O'Neil@example.com"}, "o1:unverified o2:unverified", "web"},
		{admin.FindPersonRequest{Name: "o1"}, "o1:subject* o2:similar", "client terminal,"},
		{admin.FindPersonRequest{Name: "l1"}, ":similar l1:subject* gone:similar-", ""},
		{admin.FindPersonRequest{Name: "Lee"}, ":user l1:unverified gone:unverified-", "web or terminal"},
		{admin.FindPersonRequest{Name: "lee@example.com"}, ":similar l1:similar gone:similar-", "web or terminal"},
	} {
		page, got := find(t, s, testkit.Root, c.in)
		warning := strings.Join(page.Warnings, "")
		if got != c.want || !strings.Contains(warning, c.clients) || (warning == "") != (c.clients == "") || page.NotSearched != nil {
			t.Errorf("%+v: got %q, %q, %q", c.in, got, warning, page.NotSearched)
		}
	}
}

func TestFindPersonShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s := withSignIns(t, 100, signIn{subject: "gone", session: "lee"}, signIn{subject: "far", session: "lee", region: "ap-south-1"})
	lee, _ := s.NewUser(t, testkit.Account, "lee", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"cloudtrail:*","Resource":"*",`+
		`"Condition":{"StringEquals":{"aws:RequestedRegion":"`+testkit.Region+`"}}}}`)
	if page, got := find(t, s, lee, admin.FindPersonRequest{Name: "lee"}); got != "gone:unverified" || len(page.NotSearched) != 2 || page.Warnings != nil {
		t.Errorf("got %q, %+v", got, page)
	}
	if _, got := find(t, s, testkit.Other, admin.FindPersonRequest{Name: "lee"}); got != "" {
		t.Errorf("another account got %q", got)
	}
}

func TestFindPersonInALargeLog(t *testing.T) {
	t.Parallel()
	log := []signIn{{subject: "recent", session: "Ada@example.com"}}
	for i := range 200 {
		log = append(log, signIn{subject: fmt.Sprintf("%01000d", i), session: "bob@example.com"})
	}
	log = append(log, signIn{subject: "old", session: "Ada@example.com"}, signIn{subject: "bob", email: "bob@example.com", session: "any"})
	s := withSignIns(t, 60, log...)
	page, got := find(t, s, testkit.Root, admin.FindPersonRequest{Name: "ada@example.com"})
	if got != "recent:unverified old:unverified" || !strings.Contains(fmt.Sprint(page.NotSearched), "other capitals") {
		t.Errorf("got %q, %q", got, page.NotSearched)
	}
	page, got = find(t, s, testkit.Root, admin.FindPersonRequest{Name: "bob@example.com"})
	if !strings.HasPrefix(got, "bob:verified* ") || strings.Count(got, "*") != 1 || !strings.Contains(fmt.Sprint(page.NotSearched), "too many") {
		t.Errorf("among many who claim the address, got %.100q, %q", got, page.NotSearched)
	}
}

func TestFindPersonWarnsOfTheClientsOfTeams(t *testing.T) {
	t.Parallel()
	const trust = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",` +
		`"Principal":{"Federated":"arn:aws:iam::` + testkit.Account + `:oidc-provider/id.example.com"},` +
		`"Condition":{"StringEquals":{"id.example.com:aud":"terminal"}}}}`
	for path, warns := range map[string]bool{awstypes.TeamPath: true, "/": true, awstypes.AppPath: false} {
		s := withSignOn(t, &admin.SignOn{AccountID: testkit.Account, Issuer: ownIssuer, ClientID: "web"}, 100, signIn{subject: "l1", session: "lee"})
		role := url.Values{"RoleName": {"second"}, "Path": {path}, "AssumeRolePolicyDocument": {trust}}
		if path == "/" { // without an audience, it admits every client
			role.Set("AssumeRolePolicyDocument", strings.Replace(trust, `:aud":"terminal"`, `:sub":"l2"`, 1))
		}
		if a := s.Raw(t, testkit.Root, "iam", "CreateRole", role.Encode()); a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
		page, _ := find(t, s, testkit.Root, admin.FindPersonRequest{Name: "l1"})
		if strings.Contains(strings.Join(page.Warnings, ""), "client terminal,") != warns {
			t.Errorf("a role below %s: got %q", path, page.Warnings)
		}
	}
}
