package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestReplayHidesGroups(t *testing.T) {
	t.Parallel()
	s := start(t)
	bob, id := s.NewUser(t, tenant, "/bob")
	own := s.NewIdentity(t, fsm.KindGroup, tenant, "own")
	other := s.NewIdentity(t, fsm.KindGroup, tenant, "other")
	s.Change(t, id, func(i *fsm.Identity) { i.Groups = []string{own.ID} })
	reader, _ := s.NewUser(t, tenant, "/reader", policyOf(`{"Effect":"Allow","NotAction":"iam:*","Resource":"*"}`))
	key := tenantKey(t, s, delegation)
	s.Call(t, bob, "Encrypt", encryptWith(key, nil))
	changes := func(who testkit.Caller, group *fsm.Identity) []string {
		members := keyStatement("Allow", "*", "kms:Encrypt", `{"ForAnyValue:StringEquals":{"kmsd:PrincipalGroupIds":"`+group.ID+`"}}`)
		return changesOf(replay(t, s, who, key, delegation, members))
	}
	wantSame(t, changes(testkit.Other, own), []string{"allowed user/bob kms:Encrypt x1 proposed1"})
	wantSame(t, len(changes(testkit.Other, other)), 0)
	wantSame(t, changes(reader, own), changes(reader, other))
}
