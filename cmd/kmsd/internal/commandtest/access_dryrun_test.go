package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestDryRunsEndLikeTheirCommands(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const job = " --key shop --subject a --issuer " + firstIssuer + " --audience "
		const group = " --group a --issuer " + firstIssuer + " --audience "
		var elevenTeams, longGroups string
		for i := range 11 {
			s.kmsd(0, fmt.Sprint("team create --no-rights t", i))
			elevenTeams += fmt.Sprint(" --team t", i)
			longGroups += fmt.Sprint(" --group ", strings.Repeat("g", 200), i)
		}
		s.do("iam:CreateGroup", appInput{"GroupName": "team-taken"}, nil)
		s.do("iam:CreateUser", appInput{"UserName": "taken"}, nil)
		// The command follows its dry run, so one that succeeds also shows that the dry run has created nothing.
		wantSame := func(code int, line string, texts ...string) {
			t.Helper()
			if preview := s.kmsd(code, line+" --dry-run", texts...); code == 1 && preview.out == "" {
				t.Errorf("%s: the dry run has printed no policy", line)
			}
			s.kmsd(code, line, texts...)
		}

		wantSame(0, "app create shop --key shop")
		wantSame(1, "app create shop --key shop", "is complete")
		wantSame(1, "app create shop --read-secrets a/", "other settings")
		wantSame(1, "app create taken --key shop")
		wantSame(2, "app create other --key shop --env-file "+t.TempDir(), "a directory")
		wantSame(0, "app create job"+job+"a")
		wantSame(0, "app create job"+job+"a")
		wantSame(1, "app create other"+job+"b", "--add-audience")
		wantSame(1, "app update job --audience b", "--add-audience")
		wantSame(1, "app update job --issuer-ca "+s.config, "contains no certificate")
		wantSame(0, "app update job --audience b --add-audience")

		wantSame(0, "team create pay --key shop")
		wantSame(0, "team create pay --key shop")
		wantSame(1, "team create pay --read-secrets a/", "other settings")
		wantSame(1, "team create taken --key shop")
		wantSame(1, "team create web --key shop"+group+"c", "--add-audience")
		wantSame(1, "team update pay"+group+"c", "--add-audience")
		wantSame(3, "team update pay"+longGroups+group+"a", "do not fit")
		wantSame(0, "team update pay"+group+"a")

		wantSame(0, "user create bob --team pay")
		wantSame(1, "user create bob --team pay", "is complete")
		wantSame(1, "user create bob --auditor", "other settings")
		wantSame(3, "user create dan"+elevenTeams, "at most 10")
		wantSame(3, "user update bob"+elevenTeams, "at most 10")
		wantSame(3, "user block eve --yes --issuer https://absent.invalid", "no identity provider")
		wantSame(0, "user block eve --yes --issuer https://absent.invalid --force")
		wantSame(0, "user block eve --yes --issuer "+firstIssuer)

		s.kmsd(0, "team create admins --policy AdministratorAccess")
		s.as(s.kmsd(0, "user create ada --team admins"), func() {
			wantSame(2, "team update admins --remove-policy AdministratorAccess", "you belong to")
			wantSame(2, "user delete ada --yes", "your own user")
		})
	})
}
