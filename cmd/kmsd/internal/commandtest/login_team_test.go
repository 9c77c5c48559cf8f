package commandtest

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	signInAfresh = "sign out at the identity provider"
	staysInShop  = "team shop does not admit you.*" + signInAfresh + ".*"
)

// requireFactor makes the team shop require a second factor, and adds the team staff, which does not. It logs in to shop.
func (s *loginSite) requireFactor() {
	s.t.Helper()
	s.administer("team update shop --require-claim amr=mfa")
	s.administer("team create staff --no-rights --group shop")
	s.useMethod("mfa")
	s.login(cli.ExitOK, "team-shop/", "--team shop")
	s.useMethod("pwd")
}

func (s *loginSite) useMethod(amr string) {
	s.provider.behave(providerQuirks{claims: map[string]any{"amr": []string{amr}}})
}

// wantUnchanged checks that f changes no file of the laptop.
func (s *loginSite) wantUnchanged(f func()) {
	s.t.Helper()
	read := func() map[string]string {
		files := map[string]string{}
		mustWork(s.t, filepath.WalkDir(s.env["HOME"], func(path string, _ fs.DirEntry, err error) error {
			text, _ := os.ReadFile(path) // a directory has none
			files[path] = string(text)
			return err
		}))
		return files
	}
	before := read()
	f()
	if !maps.Equal(before, read()) {
		s.t.Fatal("a refused login has changed the profile")
	}
}

func (s *loginSite) wantLoginRefused(code int, pattern, flags string) {
	s.t.Helper()
	s.wantUnchanged(func() { s.login(code, pattern, flags) })
}

func TestLoginMovesAProfileOnlyWithAFlag(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.requireFactor()
		s.wantLoginRefused(cli.ExitUsage, staysInShop+"--team with one of staff\n", "")

		s.age(41 * time.Minute)
		renewal := s.wantPrinted(s.run("credentials"), cli.ExitRefused, signInAfresh)
		_, again, _ := strings.Cut(renewal.err, "To sign in again: kmsd ")
		s.wantUnchanged(func() { s.wantPrinted(s.runWithBrowser("staff\n", again), cli.ExitUsage, staysInShop) })
		s.useMethod("mfa")
		s.wantPrinted(s.runWithBrowser("", again), cli.ExitOK, "team-shop/")

		s.useMethod("pwd")
		s.administer("team create web --no-rights --group shop")
		s.wantLoginRefused(cli.ExitUsage, staysInShop+"--team with one of staff, web\n", "")
		s.wantLoginRefused(cli.ExitUsage, "not among your teams.*"+signInAfresh, "--team shop")
		s.login(cli.ExitOK, "team-web/", "--team web")

		s.administer("team delete web --yes")
		s.wantLoginRefused(cli.ExitUsage, "team web does not admit you.*--team with one of staff\n", "")
		s.login(cli.ExitOK, "team-staff/", "--role staff")
	})
}

func TestProfileKeepsItsTeamWithoutASignIn(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.requireFactor()
		for _, loseSignIn := range []func(){
			func() { s.wantPrinted(s.run("logout"), cli.ExitOK, "Logged out") },
			func() { mustWork(t, os.WriteFile(s.cacheFile, []byte("{}"), 0o600)) },
			func() { // stored data may have only the sign-in
				mustWork(t, os.Remove(filepath.Join(filepath.Dir(s.cacheFile), "role")))
				s.wantPrinted(s.run("logout"), cli.ExitOK, "Logged out")
			},
		} {
			loseSignIn()
			s.useMethod("pwd")
			s.wantLoginRefused(cli.ExitUsage, staysInShop, "")
			s.useMethod("mfa")
			s.login(cli.ExitOK, "team-shop/", "")
		}

		// With an access key, the profile has no team.
		root := s.server.created
		s.wantPrinted(s.runWithInput(root.AccessKeyID+" "+root.SecretAccessKey, "login", s.url, "--yes"), cli.ExitOK, "Saved")
		s.useMethod("pwd")
		s.login(cli.ExitOK, "team-staff/", "")
	})
}

func TestProfileKeepsItsTeamAtAnotherProviderOrCluster(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.login(cli.ExitOK, "team-shop/", "")
		saved := s.cache()
		const otherAccount = "999999999999"
		mustWork(t, os.WriteFile(s.cacheFile, []byte(strings.ReplaceAll(saved, s.server.created.Account, otherAccount)), 0o600))
		s.wantLoginRefused(cli.ExitUsage, otherAccount+":role/kmsd-team/team-shop does not admit you.*--team with one of shop\n", "")
		s.login(cli.ExitOK, "team-shop/", "--team shop")

		s.administer("sso setup --yes --client kmsd --issuer " + s.other.url)
		s.administer("team update bank --group shop --remove-group bank")
		s.wantUnchanged(func() {
			got := s.runWithBrowser("yes\n", "login --sso "+s.url+" --issuer-ca "+s.other.caFile)
			s.wantPrinted(got, cli.ExitUsage, staysInShop+"--team with one of bank\n")
		})
	})
}

func TestProfileKeepsARoleThatIsNoTeams(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.administer("app create robot --no-rights --audience kmsd --subject u1 --issuer " + s.provider.url)
		s.login(cli.ExitOK, "assumed-role/robot/", "--role arn:aws:iam::"+s.server.created.Account+":role/kmsd-app/robot")
		s.login(cli.ExitOK, "assumed-role/robot/", "")

		saved, account := s.cache(), s.server.created.Account
		mustWork(t, os.WriteFile(s.cacheFile, []byte(strings.ReplaceAll(saved, account, "999999999999")), 0o600))
		s.wantLoginRefused(cli.ExitUsage, "pass --team with one of shop\n", "--account "+account)
		mustWork(t, os.WriteFile(s.cacheFile, []byte(saved), 0o600))

		s.administer("app delete robot --yes")
		s.wantLoginRefused(cli.ExitRefused, signInAfresh+".*pass --team or --role", "")
		s.login(cli.ExitOK, "team-shop/", "--team shop")
	})
}

func TestLoginWithoutATeamLeadsToTheFactor(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.administer("team update shop --require-claim amr=mfa")
		s.wantLoginRefused(cli.ExitRefused, "in no team.*"+signInAfresh, "")
	})
}

func TestRepeatedLoginKeepsADashedRole(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		s.wantPrinted(s.server.run("team", "create", "--no-rights", "--group", "shop", "--", "-ops"), cli.ExitOK, "")
		s.login(cli.ExitOK, "team--ops/", "--role=-ops --no-offline-access")
		s.age(time.Hour)
		_, again, _ := strings.Cut(s.run("credentials").err, "To sign in again: kmsd ")
		s.wantPrinted(s.runWithBrowser("", again), cli.ExitOK, "team--ops/")
	})
}

func TestRotationAdviceKeepsADashedNameAsAnArgument(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for line, advice := range map[string]string{
			"user create --no-rights -- -ada": "kmsd user rotate --invite -- -ada",
			"app create --no-rights -- -web":  "kmsd app rotate -- -web",
		} {
			laptop := s.newLaptop()
			key := s.kmsd(0, line).out
			laptop.wantPrinted(laptop.runWithInput(key, "login", s.env["AWS_ENDPOINT_URL"], "--ca-bundle", s.created.CAFile), cli.ExitOK, "Saved")
			if got := laptop.run("login", "--rotate"); !strings.Contains(got.err, advice) {
				t.Errorf("got %+v, want %q", got, advice)
			}
		}
	})
}
