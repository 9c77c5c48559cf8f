package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestRevokeSessions(t *testing.T) {
	t.Parallel()
	var epochs [2]uint64
	for i := range epochs {
		s := start(t)
		user, _ := s.NewUser(t, testkit.OtherAccount, "user", everything)
		role := s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "App", everything)
		s.SetTrust(t, role.ID, trustsAll)
		session := assume(t, s, user, role.ARN())
		wantOK(t, s.Admin(t, testkit.Root, "RevokeSessions", ``))
		if s.Known(t, session) {
			t.Error("the session is still valid")
		}
		s.MustAs(t, assume(t, s, user, role.ARN()), "ListKeys", obj{})
		epochs[i] = s.Machine.View().Meta().SessionEpoch()
	}
	if epochs[0] == epochs[1] {
		t.Error("the new epoch follows from the old state")
	}
}
