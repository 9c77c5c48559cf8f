package keyshare_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func (s *site) tagRunBy(holder, value string) {
	s.Change(s.t, s.identities[holder].ID, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "kmsd:run-by", Value: value}} })
}

// wantRunBy shares a new key, and compares the team in its list and in its check.
func (s *site) wantRunBy(holder, team string) {
	s.t.Helper()
	s.useNewKey(obj{})
	s.change("use", holder)
	list := read[admin.ListKeySharesResponse](s, testkit.Root, "ListKeyShares", obj{"keyId": s.key})
	wantSame(s.t, list.Shares[0].RunBy, team)
	findings := s.wantVerdict(testkit.Root, "use", holder, true)
	wantSame(s.t, strings.Contains(findings, "run by team "+team), team != "")
}

func TestShareNamesTheTeamThatRunsAnApplication(t *testing.T) {
	s := newSite(t)
	pay := s.identities["team pay"].ID
	s.identities["app ci"] = s.NewIdentity(t, fsm.KindRole, testkit.Account, "/kmsd-app/ci")
	foreign := s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "/kmsd-team/team-pay")
	for _, c := range []struct{ holder, tag, want string }{
		{"user bob", "pay/" + pay, ""},
		{"app ci", "pay/" + pay, ""},
		{"app job", "pay", ""},
		{"app job", "ops/" + pay, ""},
		{"app job", "PAY/" + pay, ""},
		{"app job", "pay/" + foreign.ID, ""},
		{"app job", "pay/" + s.groups["team pay"], ""},
		{"app job", "pay/" + pay, "pay"},
	} {
		s.tagRunBy(c.holder, c.tag)
		s.wantRunBy(c.holder, c.want)
	}
	s.iam("DeleteRole", "RoleName=team-pay")
	s.wantRunBy("app job", "")
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "/kmsd-team/team-pay")
	s.wantRunBy("app job", "")
}

func TestRemovalNamesTheTeamsApplications(t *testing.T) {
	s := newSite(t)
	s.tagRunBy("app job", "pay/"+s.identities["team pay"].ID)
	s.setTeams("user bob", "team pay")
	s.change("decrypt", "app job")
	s.change("admin", "user ann")
	ann := s.callers["user ann"]
	const note = "run-by: The app job keeps its share, and is run by team pay"
	s.wantVerdict(ann, "remove", "team pay", true, note, "kmsd key unshare KEY --app job")
	s.wantVerdict(testkit.Root, "remove", "user bob", true, note)
	wantSame(t, strings.Contains(s.wantVerdict(ann, "remove", "user bob", true), "pay"), false) // she may not learn his teams
	wantSame(t, s.wantVerdict(testkit.Root, "remove", "team ops", true), "")
	wantSame(t, s.wantVerdict(testkit.Root, "remove admin", "team pay", true), "")

	s.change("encrypt", "team pay")
	s.wantVerdict(testkit.Root, "encrypt", "team pay", true, note)
	s.change("remove", "app job", "team pay")
	wantSame(t, s.wantVerdict(testkit.Root, "remove", "team pay", true), "")
}
