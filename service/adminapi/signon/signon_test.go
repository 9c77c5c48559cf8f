package signon_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const settings = `{"issuer":"https://a.invalid","clientId":"web","cliClientId":"cli","groupsClaim":"groups","scopes":["openid"],"origins":[]}`

func withProviders(t *testing.T) *testkit.Solo {
	s := testkit.Start(t)
	for _, url := range []string{"a.invalid", "b.invalid"} {
		s.Apply(t, fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: url, ClientIDs: []string{"web", "cli"}}})
	}
	return s
}

func call[Out any](t *testing.T, s *testkit.Solo, who testkit.Caller, op, body string) (out Out) {
	t.Helper()
	a := s.Admin(t, who, op, body)
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		t.Fatal(op, a.Refusal, a.Err)
	}
	return out
}

func TestRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	s := withProviders(t)
	with := func(old, text string) string { return strings.Replace(settings, old, text, 1) }
	for _, c := range []struct {
		who            testkit.Caller
		op, body, code string
	}{
		{testkit.Other, "SetSignOn", settings, awstypes.CodeAccessDenied},
		{testkit.Other, "DeleteSignOn", "", awstypes.CodeAccessDenied},
		{testkit.Other, "CheckSignOn", `{"issuer":"a"}`, awstypes.CodeAccessDenied},
		{testkit.Root, "CheckSignOn", `{"issuer":"a"}`, awstypes.CodeValidation},
		{testkit.Root, "SetSignOn", with("a.invalid", "c.invalid"), awstypes.CodeConflict},
		{testkit.Root, "SetSignOn", with(`"cli"`, `"other"`), awstypes.CodeConflict},
		{testkit.Root, "SetSignOn", with("https", "http"), awstypes.CodeValidation},
		{testkit.Root, "SetSignOn", with("web", "*"), awstypes.CodeValidation},
		{testkit.Root, "SetSignOn", with("[]", `["https://*.invalid"]`), awstypes.CodeValidation},
		{testkit.Root, "SetSignOn", with(`"openid"`, strings.Repeat(`"a",`, 16)+`"openid"`), awstypes.CodeValidation},
		{testkit.Root, "BlockSubject", `{"subject":"ada"}`, awstypes.CodeValidation},
		{testkit.Root, "BlockSubject", `{"issuer":"https://a.invalid"}`, awstypes.CodeValidation},
		{testkit.Root, "BlockSubject", `{"subject":"ada","issuer":"https://c.invalid"}`, awstypes.CodeNotFound},
		{testkit.Root, "UnblockSubject", `{"subject":"ada","issuer":"https://a.invalid"}`, awstypes.CodeNotFound},
	} {
		if a := s.Admin(t, c.who, c.op, c.body); a.Refusal == nil || a.Refusal.Code != c.code {
			t.Errorf("%s %s: got %v, want %s", c.op, c.body, a.Refusal, c.code)
		}
	}
	if view := s.Machine.View(); view.SignOn() != nil || view.AccountValues(testkit.Account).Blocks > 0 {
		t.Error("the state has changed")
	}
}

func TestScopesHave1To255Characters(t *testing.T) {
	t.Parallel()
	s := withProviders(t)
	for length, want := range map[int]bool{0: false, 1: true, 255: true, 256: false} {
		body := strings.Replace(settings, `"openid"`, `"openid","`+strings.Repeat("a", length)+`"`, 1)
		if a := s.Admin(t, testkit.Root, "SetSignOn", body); (a.Refusal == nil) != want {
			t.Errorf("%d characters: got %v, want accepted %t", length, a.Refusal, want)
		}
	}
}

func TestBlocksDefaultToTheSignOnIssuer(t *testing.T) {
	t.Parallel()
	s := withProviders(t)
	call[any](t, s, testkit.Root, "SetSignOn", settings)
	if got := call[admin.BlockedSubject](t, s, testkit.Root, "BlockSubject", `{"subject":"ada"}`); got.Issuer != "https://a.invalid" {
		t.Errorf("got %+v", got)
	}
	if s.Admin(t, testkit.Other, "BlockSubject", `{"subject":"ada","force":true}`).Refusal == nil {
		t.Error("another account has that default too")
	}
}

func withManyBlocks(t *testing.T) *testkit.Solo {
	s := testkit.Start(t)
	s.Apply(t, fsm.BlockSubject{Account: testkit.Account, Issuer: "https://a.invalid", Subject: "ada"})
	s.ApplyAll(t, 300, func(i int) fsm.Args {
		return fsm.BlockSubject{Account: testkit.OtherAccount, Issuer: "https://a.invalid", Subject: fmt.Sprint(i)}
	})
	s.Apply(t, fsm.UnblockSubject{Account: testkit.OtherAccount, Issuer: "https://a.invalid", Subject: "7"})
	return s
}

func TestBlockPages(t *testing.T) {
	t.Parallel()
	s := withManyBlocks(t)
	seen := map[string]bool{}
	body := ""
	for range 3 {
		page := call[admin.ListBlockedSubjectsResponse](t, s, testkit.Other, "ListBlockedSubjects", body)
		for _, b := range page.Subjects {
			seen[b.Subject] = true
		}
		body = `{"marker":"` + page.NextMarker + `"}`
	}
	if len(seen) != 299 || seen["7"] || seen["ada"] || body != `{"marker":""}` {
		t.Errorf("got %d subjects, and then %s", len(seen), body)
	}
}

func TestPurgeDeletesBlocks(t *testing.T) {
	t.Parallel()
	s := withManyBlocks(t)
	s.Apply(t, fsm.CloseAccount{ID: testkit.OtherAccount})
	for _, done := range []bool{false, false, true} {
		if got := call[admin.PurgeAccountResponse](t, s, testkit.Root, "PurgeAccount", `{"accountId":"444455556666"}`); got.Done != done {
			t.Errorf("done is %t", got.Done)
		}
	}
	if view := s.Machine.View(); view.AccountValues(testkit.OtherAccount).Blocks != 0 || view.AccountValues(testkit.Account).Blocks != 1 {
		t.Error("the purge has not deleted exactly the closed account's blocks")
	}
}
