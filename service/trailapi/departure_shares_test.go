package trailapi_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func (s *readSite) shareWithBob(by testkit.Caller, key, level string) {
	s.t.Helper()
	body := fmt.Sprintf(`{"keyId":%q,"level":%q,"who":[{"kind":"user","name":"bob"}]}`, key, level)
	if a := s.Admin(s.t, by, "ChangeKeyShares", body); a.Refusal != nil || a.Err != nil {
		s.t.Fatal(a.Refusal, a.Err)
	}
}

func TestSharesAreLimitedToWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	account := statement("Allow", testkit.Account, "kms:*", "")
	west := testkit.Root.In("eu-west-1")
	far, near := s.keyWith(west, account), s.keyWith(testkit.Root, account)
	s.Must(t, "CreateAlias", testkit.JSON{"AliasName": "alias/near", "TargetKeyId": near})
	s.shareWithBob(west, far, admin.LevelAdmin)
	s.shareWithBob(testkit.Root, near, admin.LevelEncrypt)
	s.keyWith(testkit.Root, account, statement("Allow", bobARN, "kms:Decrypt", "")) // which is no share
	both := []admin.HeldShare{{Key: far, Level: admin.LevelAdmin}, {Key: near, Level: admin.LevelEncrypt}}
	withAlias := slices.Clone(both)
	withAlias[1].Alias = "alias/near"
	in := admin.GetDepartureReportRequest{Identity: new(s.bobID()), Shares: new(true)}
	for i, c := range []struct {
		actions  string
		want     []admin.HeldShare
		complete bool
	}{
		{`"kms:ListKeys","kms:GetKeyPolicy","kms:ListAliases"`, withAlias, true},
		{`"kms:ListKeys","kms:GetKeyPolicy"`, both, true},
		{`"kms:ListKeys","kmsd:ExplainAccess"`, both, true},
		{`"kms:ListKeys","kms:ListAliases"`, nil, false},
		{`"kms:GetKeyPolicy"`, nil, false},
	} {
		caller, _ := s.NewUser(t, testkit.Account, fmt.Sprint("caller", i), allowing(`"cloudtrail:LookupEvents","iam:GetUser",`+c.actions))
		got := s.reportOn(caller, in)
		complete := len(got.NotChecked) == 0
		if !slices.Equal(got.Shares, c.want) || complete != c.complete || len(got.Dependents) > 0 {
			t.Errorf("with %s, got %+v", c.actions, got)
		}
	}
}

func TestAnEditedShareMakesTheListIncomplete(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	edited := statement("Allow", bobARN, "kms:Decrypt", `,"Sid":"KmsdShareEncrypt"`)
	s.keyWith(testkit.Root, statement("Allow", testkit.Account, "kms:*", ""), edited)
	got := s.reportOn(testkit.Root, admin.GetDepartureReportRequest{Identity: new(s.bobID()), Shares: new(true)})
	if len(got.Shares) > 0 || !strings.Contains(fmt.Sprint(got.NotChecked), "edited") {
		t.Errorf("got %+v", got)
	}
}

func TestSharesNeedAnIdentityThatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	stranger, _ := s.NewUser(t, testkit.Account, "stranger", allowing(`"cloudtrail:LookupEvents","kms:*"`))
	for member, want := range map[string]string{"identity": awstypes.CodeNotFound, "user": awstypes.CodeValidation} {
		got := s.Admin(t, stranger, "GetDepartureReport", fmt.Sprintf(`{%q:%q,"shares":true}`, member, s.bobID())).Refusal
		if got == nil || got.Code != want {
			t.Errorf("with %s, got %v, want %s", member, got, want)
		}
	}
}

func TestSharesFillSeveralPages(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	s := newReadSite(t)
	first := s.keyWith(testkit.Root, statement("Allow", testkit.Account, "kms:*", ""))
	s.shareWithBob(testkit.Root, first, admin.LevelUse)
	s.shareWithBob(testkit.Root, first, admin.LevelAdmin)
	policy := s.Must(t, "GetKeyPolicy", testkit.JSON{"KeyId": first})["Policy"]
	const keys = 5000
	for range keys - 1 {
		s.Must(t, "CreateKey", testkit.JSON{"Policy": policy})
		s.Advance(time.Second)
	}
	var page admin.GetDepartureReportResponse
	a := s.Admin(t, testkit.Root, "GetDepartureReport", fmt.Sprintf(`{"identity":%q,"shares":true}`, s.bobID()))
	if err := json.Unmarshal(a.Raw, &page); err != nil || page.NextMarker == "" || len(a.Raw) > service.PageBytes {
		t.Errorf("the first page has %d bytes and the marker %q: %v", len(a.Raw), page.NextMarker, err)
	}
	all := s.reportOn(testkit.Root, admin.GetDepartureReportRequest{Identity: new(s.bobID()), Shares: new(true)}).Shares
	if distinct := slices.Compact(slices.Clone(all)); len(all) != 2*keys || len(distinct) != len(all) {
		t.Errorf("got %d shares, of which %d are distinct, want %d", len(all), len(distinct), 2*keys)
	}
}
