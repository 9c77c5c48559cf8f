package commandtest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/internal/test/sweep"
)

func TestLoginDropsTheRotatedCA(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		bob.wantPrinted(bob.accept(), 0, "Set NODE_EXTRA_CA_CERTS only for programs that call kmsd")
		logInAgain := func() (trusted string) {
			bob.wantPrinted(bob.runWithInput(bob.savedKey().out, "login", bob.url), 0, "Saved")
			profile, err := kmsclient.FindProfileFiles(func(name string) string { return bob.env[name] }).Read(t.Context(), "kmsd")
			mustWork(t, err)
			return savedIn(profile.CustomCABundle).out
		}
		old := logInAgain()
		endpoint := " --endpoint " + bob.url
		s.kmsd(0, "rotate-ca"+endpoint)
		if both := logInAgain(); strings.Count(both, "BEGIN") != 2 {
			t.Fatalf("during the rotation, the profile trusts %s", both)
		}
		finished := s.kmsd(0, "rotate-ca --finish --yes"+endpoint)
		s.wantPrinted(finished, 0, "(?s)Replace every copy of the CA bundle.*repeats kmsd login.*browser")
		time.Sleep(5 * time.Second) // until the API has its new certificate
		if trusted := logInAgain(); strings.Count(trusted, "BEGIN") != 1 || trusted == old {
			t.Errorf("afterward, the profile trusts %s", trusted)
		}
	})
}

func TestOnlyARemovedRecipientNeedsANewRootKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		endpoint := " --endpoint " + s.env["AWS_ENDPOINT_URL"]
		first := regexp.MustCompile(`age1\w+`).FindString(s.kmsd(0, "status"+endpoint).out)
		identity, err := backupfile.NewIdentity()
		mustWork(t, err)
		second := identity.Recipient().String()
		s.wantAbsent(s.kmsd(0, "backup recipients --yes "+first+" "+second+endpoint), "rotate-root")
		removed := s.kmsd(0, "backup recipients --yes --json "+second+endpoint)
		s.kmsd(0, s.printedCommand(removed, "rotate-root"), "The root key is being replaced")
	})
}
