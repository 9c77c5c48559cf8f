package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSSORefusalNamesItsCause(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		type members = map[string]any
		for _, c := range []struct {
			claim   string
			claims  members
			pattern string
		}{
			{"groups", members{"groups": members{"shop": members{"7": "a"}}}, "not one list of strings"},
			{"groups", members{"groups": []any{"shop", 7}}, "not one list of strings"},
			{"groups", members{"Groups": []string{"shop"}}, "not one list of strings"},
			{"groups", members{"groups": []string{}}, `empty claim "groups"`},
			{"groups", members{"groups": nil, "_claim_names": members{"groups": "src1"}}, "in too many"},
			{"groups", members{"groups": nil, "hasgroups": true}, "in too many"},
			{"groups", members{"groups": 7}, `the groups \["7"\]`},
			{"email", members{"groups": nil}, "unverified address"},
			{"email", members{"groups": nil, "email_verified": false}, "unverified address"},
			{"email", members{"groups": nil, "email_verified": "true"}, `the groups \["ada`},
			{"realm.roles", members{"groups": nil}, `no claim "realm.roles"`},
			{"realm.roles", members{"groups": nil, "Realm": members{"roles": []string{"guest"}}}, `the groups \["guest"\]`},
		} {
			s.administer("sso setup --yes --client kmsd --issuer " + s.provider.url + " --groups-claim " + c.claim)
			s.provider.behave(providerQuirks{claims: c.claims})
			got := s.login(cli.ExitRefused, c.pattern, "")
			if strings.Contains(got.err, "kmsd team update") != strings.HasPrefix(c.pattern, "the groups") {
				t.Errorf("the advice does not fit the cause: %s", got.err)
			}
		}
		s.login(cli.ExitRefused, `the groups \["guest"\]`, "--role arn:aws:iam::"+s.server.created.Account+":role/kmsd-team/team-bank")
		s.administer("user block u1 --yes")
		s.login(cli.ExitRefused, `blocked.*subject "u1"\n$`, "")
	})
}
