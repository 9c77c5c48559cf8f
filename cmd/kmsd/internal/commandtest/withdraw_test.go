package commandtest

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestLoginDropsTheRotatedCA(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		bob.wantPrinted(bob.run("login"), cli.ExitUsage, `expected "<url>", as in`)
		bob.wantPrinted(bob.accept(), 0, "Leave out NODE_EXTRA_CA_CERTS unless")
		bob.wantPrinted(bob.runWithInput(bob.word, "login"), cli.ExitUsage, `expected "<url>".*</dev/null`)
		noInput, err := os.Open(os.DevNull)
		mustWork(t, err)
		defer noInput.Close()
		logInAgain := func() (trusted string) {
			var out, stderr testtext.Buffer
			p := bob.process(&out, &stderr)
			p.Stdin = noInput
			if code := run(t.Context(), []string{"login"}, p); code != 0 {
				t.Fatalf("got exit code %d: %s", code, stderr.Bytes())
			}
			profile, err := kmsclient.FindProfileFiles(func(name string) string { return bob.env[name] }).Read(t.Context(), "kmsd")
			mustWork(t, err)
			return savedIn(profile.CustomCABundle).out
		}
		old := logInAgain()
		endpoint := " --endpoint " + bob.url
		s.kmsd(0, "rotate-ca"+endpoint, "runs kmsd login to get both")
		if both := logInAgain(); strings.Count(both, "BEGIN") != 2 {
			t.Fatalf("during the rotation, the profile trusts %s", both)
		}
		finished := s.kmsd(0, "rotate-ca --finish --yes"+endpoint)
		s.wantPrinted(finished, 0, "(?s)Replace every copy of the CA bundle.*runs kmsd login once more.*browser")
		time.Sleep(5 * time.Second) // until the API has its new certificate
		if trusted := logInAgain(); strings.Count(trusted, "BEGIN") != 1 || trusted == old {
			t.Errorf("afterward, the profile trusts %s", trusted)
		}
		bob.wantPrinted(bob.run("whoami"), 0, "user/kmsd-user/bob")
	})
}
