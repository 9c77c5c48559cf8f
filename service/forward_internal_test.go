package service

import (
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestSessionsShareTheTurnsOfTheirRoleOrIssuer(t *testing.T) {
	t.Parallel()
	for want, principals := range map[string][]awstypes.Principal{
		"AROAONE": {
			{UniqueID: "AROAONE:a", RoleID: "AROAONE", Session: &awstypes.Session{}},
			{UniqueID: "AROAONE:b", RoleID: "AROAONE", Session: &awstypes.Session{}},
		},
		"AIDAONE": {
			{UniqueID: "AIDAONE", AccessKeyID: "AKIAONE"},
			{UniqueID: "AIDAONE", AccessKeyID: "ASIAONE", Session: &awstypes.Session{}},
			{UniqueID: "111122223333:federated", Session: &awstypes.Session{IssuerID: "AIDAONE"}},
		},
	} {
		for _, p := range principals {
			if got := turnTaker(&p); got != want {
				t.Errorf("%s takes the turns of %s, want %s", p.UniqueID, got, want)
			}
		}
	}
}
