package trailapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestReportOnAnIdentityHasOnlyWhatNeedsARepair(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	bob := statement("Allow", bobARN, "kms:*", "")
	only := s.keyWith(s.bob, bob)
	s.keyWith(s.bob, bob, statement("Allow", testkit.Account, "kms:*", ""))
	in := admin.GetDepartureReportRequest{Identity: new(s.bobID())}
	report := s.reportOn(testkit.Root, in)
	wantDependents(t, report, map[string]string{only: "reset-policy"})
	if len(report.NotEnded)+len(report.NotChecked) > 0 {
		t.Errorf("got %+v", report)
	}
	limited, _ := s.NewUser(t, testkit.Account, "limited", allowing(`"cloudtrail:LookupEvents","iam:GetUser","kms:ListKeys"`))
	report = s.reportOn(limited, in)
	if len(report.Dependents) > 0 || len(report.NotChecked) == 0 {
		t.Errorf("without a right to the keys, got %+v", report)
	}
}

func TestReportOnAnIdentityNeedsTheRightToReadIt(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, awstypes.TeamPath+"team-a")
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, awstypes.TeamPath+"team-a")
	callers := 0
	with := func(actions string) testkit.Caller {
		callers++
		caller, _ := s.NewUser(t, testkit.Account, fmt.Sprint("caller", callers), allowing(`"cloudtrail:LookupEvents",`+actions))
		return caller
	}
	for i, c := range []struct {
		who            testkit.Caller
		id, more, want string
	}{
		{with(`"iam:GetRole","iam:GetGroup"`), role.ID, "", ""},
		{with(`"iam:GetRole"`), role.ID, "", awstypes.CodeNotFound},
		{with(`"iam:GetGroup"`), role.ID, "", awstypes.CodeNotFound},
		{with(`"iam:GetRole"`), s.bobID(), "", awstypes.CodeNotFound},
		{testkit.Other, role.ID, "", awstypes.CodeNotFound},
		{testkit.Root, group.ID, "", awstypes.CodeNotFound},
		{testkit.Root, "team-a", "", awstypes.CodeNotFound},
		{testkit.Root, role.ID, `,"subject":"a"`, awstypes.CodeValidation},
		{testkit.Root, role.ID, `,"marker":"x"`, awstypes.CodeInvalidMarker},
	} {
		got := ""
		if refusal := s.Admin(t, c.who, "GetDepartureReport", `{"identity":"`+c.id+`"`+c.more+`}`).Refusal; refusal != nil {
			got = refusal.Code
		}
		if got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}
