package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestReportOnRoutineWorkIsShort(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --own pay/", "app create checkout --key shop --team pay")
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			s.all(0, "key create pay/cards", "app rotate checkout", "app rotate checkout --finish --yes", "app rotate checkout", "app rotate checkout --finish --yes")
			s.line(0, "a", "secret put pay/visa --key pay/cards")
			s.line(0, "b", "secret put pay/visa")
		})
		got := s.line(0, "", "user delete bob --yes", `as they work.*\n.*agUser +checkout, tags kmsd:app-\*\n`)
		if rows := strings.Count(got.out, "  2000-01-01  "); rows != 6 {
			t.Errorf("got %d calls, want the key, its alias, the secret, the access key, its activation and the routine tags: %s", rows, got.out)
		}
	})
}

func TestRevocationSucceedsDespiteWidenedAccess(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		app := s.app(0, "create shop --key shop")
		s.do("iam:PutUserPolicy", appInput{"UserName": "shop", "PolicyName": "all", "PolicyDocument": s.allowing("*")}, nil)
		s.as(app, func() { s.all(0, "key disable shop --yes", "key enable shop") })
		s.app(0, "revoke shop --yes", "EnableKey")
	})
}
