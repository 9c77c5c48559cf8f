package trailapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// wantTeams compares the teams of a person with a list, in which "*" stands for any team, and "?" for a warning
// that former teams may be missing.
func (s *readSite) wantTeams(what string, viewer testkit.Caller, in admin.GetDepartureReportRequest, want string) {
	s.t.Helper()
	in.Teams = new(true)
	report := s.reportOn(viewer, in)
	got := strings.Join(report.Teams, " ")
	if report.AnyTeam {
		got += "*"
	}
	if strings.Contains(strings.Join(report.NotChecked, ""), "lacks audit records") {
		got += "?"
	}
	if got != want {
		s.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (s *readSite) iam(operation, parameters string) {
	s.t.Helper()
	if a := s.Raw(s.t, testkit.Root, "iam", operation, parameters); a.Err != nil || a.Refusal != nil {
		s.t.Fatal(operation, a.Err, a.Refusal)
	}
}

func TestReportNamesPresentAndFormerTeams(t *testing.T) {
	t.Parallel()
	s, root := newReadSite(t), testkit.Root
	for _, name := range []string{"team-bill", "team-web", "staff"} {
		s.NewIdentity(t, fsm.KindGroup, testkit.Account, awstypes.TeamPath+name)
	}
	shop := s.NewIdentity(t, fsm.KindGroup, testkit.Account, awstypes.TeamPath+"team-shop")
	kim := s.NewIdentity(t, fsm.KindUser, testkit.Account, "kim")
	onKim := admin.GetDepartureReportRequest{User: &kim.ID}
	s.wantTeams("without a team", root, onKim, "")

	s.Change(t, kim.ID, func(user *fsm.Identity) { user.Groups = []string{shop.ID} }) // this leaves no record
	s.iam("AddUserToGroup", "UserName=bob&GroupName=team-web")
	for _, operation := range []string{"AddUserToGroup", "RemoveUserFromGroup"} {
		s.iam(operation, "UserName=KIM&GroupName=Team-Bill")
		s.iam(operation, "UserName=kim&GroupName=staff")
	}
	s.wantTeams("after leaving a team", root, onKim, "bill shop")
	searcher, _ := s.NewUser(t, testkit.Account, "searcher", allowing(`"cloudtrail:LookupEvents"`))
	s.wantTeams("without permission", searcher, onKim, "*")
	s.wantTeams("from another account", testkit.Other, onKim, "*")

	s.iam("RemoveUserFromGroup", "UserName=kim&GroupName=team-shop")
	s.iam("DeleteUser", "UserName=kim")
	s.wantTeams("after the deletion", root, onKim, "bill shop")
	s.wantTeams("from another account after the deletion", testkit.Other, onKim, "*")
	namesake := s.NewIdentity(t, fsm.KindUser, testkit.Account, "kim")
	s.wantTeams("a later user of that name", root, admin.GetDepartureReportRequest{User: &namesake.ID}, "")
}

func TestGapInTheLogDoesNotPutAPersonIntoEveryTeam(t *testing.T) {
	t.Parallel()
	s := newReadSite(t)
	shop := s.NewIdentity(t, fsm.KindGroup, testkit.Account, awstypes.TeamPath+"team-shop")
	kim := s.NewIdentity(t, fsm.KindUser, testkit.Account, "kim")
	s.Change(t, kim.ID, func(user *fsm.Identity) { user.Groups = []string{shop.ID} })
	expired := admin.MissingRecords{To: new(time.UnixMilli(kim.Created).Add(time.Hour))}
	s.searchWith(s.index().Scan, expired)
	s.wantTeams("after records have expired", testkit.Root, admin.GetDepartureReportRequest{User: &kim.ID}, "shop?")
}

func TestTeamsOfSubjectsAndRenamedUsersAreUnknown(t *testing.T) {
	t.Parallel()
	s, root := newReadSite(t), testkit.Root
	onBob := admin.GetDepartureReportRequest{User: new(s.bobID())}
	s.iam("UpdateUser", "UserName=bob&NewUserName=robert")
	s.wantTeams("a renamed user", root, onBob, "*")
	s.wantTeams("a subject", root, admin.GetDepartureReportRequest{Issuer: new("https://id.test"), Subject: new("ada")}, "*")
	s.wantTeams("the root user", root, admin.GetDepartureReportRequest{User: new(awstypes.RootARN(testkit.Account))}, "")
}
