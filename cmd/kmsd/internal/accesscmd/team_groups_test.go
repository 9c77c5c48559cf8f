package accesscmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

func TestGroupFlags(t *testing.T) {
	t.Parallel()
	const incomplete = "another provider needs"
	dev := []string{"dev"}
	for _, tt := range []struct {
		flags   GroupFlags
		refusal string
	}{
		{GroupFlags{Group: dev}, ""},
		{GroupFlags{Group: dev, Issuer: testIssuer, Audience: "kms"}, ""},
		{GroupFlags{Group: dev, Issuer: testIssuer}, incomplete},
		{GroupFlags{Group: dev, Audience: "kms"}, incomplete},
		{GroupFlags{Group: dev, AddAudience: true}, incomplete},
		{GroupFlags{Issuer: testIssuer, Audience: "kms"}, incomplete},
		{GroupFlags{Group: dev, Issuer: testIssuer, Audience: "kms", GroupsClaim: "Email"}, ""},
		{GroupFlags{Group: []string{"*"}}, "one exact value"},
	} {
		wantRefusal(t, tt.flags, tt.flags.checkGroups(), tt.refusal)
	}
}

// Under another issuer or claim, the same name would admit other people.
func TestGroupsAreKeptOnlyForTheSameIssuerAndClaim(t *testing.T) {
	t.Parallel()
	flags := GroupFlags{Group: []string{"new"}, Issuer: testIssuer, Audience: "kms"}
	old := []string{"old"}
	for _, tt := range []struct {
		old    rights.TeamTrust
		groups string
	}{
		{rights.TeamTrust{}, "new"},
		{rights.TeamTrust{Issuer: testIssuer, Claim: "groups", Groups: old}, "new old"},
		{rights.TeamTrust{Issuer: testIssuer, Claim: "roles", Groups: old}, "new"},
		{rights.TeamTrust{Issuer: "https://other.test", Claim: "groups", Groups: old}, "new"},
	} {
		s := newScriptedSession(t, nil)
		got, err := flags.addGroups(t.Context(), s.session, tt.old)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Join(got.Groups, " ") != tt.groups {
			t.Errorf("%+v: got %q", tt, got.Groups)
		}
	}
}

func TestGroupsDefaultToTheAccountsSignOn(t *testing.T) {
	t.Parallel()
	const none = "no single sign-on for this account"
	activeIn := func(account string) string {
		return `{"active": {"accountId": "` + account + `", "issuer": "` + testIssuer + `", "groupsClaim": "roles"}}`
	}
	flags := GroupFlags{Group: []string{"dev"}}
	for reply, refusal := range map[string]string{
		activeIn(testAccount):    "",
		activeIn("444455556666"): none,
		"{}":                     none,
		"AccessDeniedException":  "AccessDeniedException",
	} {
		s := newScriptedSession(t, replies{"/v1/sso": reply})
		got, err := flags.addGroups(t.Context(), s.session, rights.TeamTrust{})
		wantRefusal(t, reply, err, refusal)
		if err == nil && (got.Issuer != testIssuer || got.Claim != "roles") {
			t.Errorf("%s: got %+v", reply, got)
		}
	}
}

func TestProviderGainsAnAudienceOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const (
		get    = "GetOpenIDConnectProvider"
		create = "CreateOpenIDConnectProvider"
		add    = "AddClientIDToOpenIDConnectProvider"
	)
	accepts := func(audience string) string { return "<ClientIDList><member>" + audience + "</member></ClientIDList>" }
	for _, tt := range []struct {
		provider          string
		mayAdd            bool
		lastCall, refusal string
	}{
		{"NoSuchEntity", false, create, ""},
		{accepts("kms"), true, get, ""},
		{accepts("other"), true, add, ""},
		{accepts("other"), false, get, "--add-audience"},
		{"AccessDenied", true, get, "AccessDenied"},
	} {
		s := newScriptedSession(t, replies{get: tt.provider, create: "<Done/>", add: "<Done/>"})
		flags := GroupFlags{Issuer: testIssuer, Audience: "kms", AddAudience: tt.mayAdd}
		wantRefusal(t, tt, flags.prepareIssuer(t.Context(), s.session), tt.refusal)
		if !strings.HasSuffix(strings.Join(s.calls, " "), tt.lastCall) {
			t.Errorf("%+v: got the calls %q", tt, s.calls)
		}
	}
}
