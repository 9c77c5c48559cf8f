package commandtest

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestRequiredClaimWarnsOfApplications(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create shop --key shop", "team create other --no-rights", "app create foreign --key shop --team other")
		s.wantAbsent(s.kmsd(0, "app create checkout --key shop --team shop"), onlyAccessKey)
		key := s.kmsd(0, "app rotate checkout")
		s.wantAbsent(s.kmsd(0, "team show shop"), onlyAccessKey)
		for _, flags := range []string{" --dry-run", " --dry-run --read-secrets a/", ""} {
			s.kmsd(0, "team update shop --require-claim amr=mfa"+flags, onlyAccessKey+": checkout. ", "kmsd app update NAME --remove-team shop")
		}
		s.wantWorking(true, key)
		s.wantPrinted(result{out: s.kmsd(0, "team show shop --json").out}, 0, `"warnings".*`+onlyAccessKey+": checkout")
		s.kmsd(0, "app update checkout --remove-team shop")
		s.wantAbsent(s.kmsd(0, "team show shop"), onlyAccessKey)

		for _, line := range []string{"app create web --key shop --team shop", "app update checkout --team shop --yes"} {
			s.kmsd(0, line+" --dry-run", "shop requires amr=mfa", onlyAccessKey)
			s.kmsd(0, line, "shop requires amr=mfa", onlyAccessKey)
		}
		s.kmsd(0, "user create bob --team shop")
		s.kmsd(0, "team show shop", onlyAccessKey+": bob. ", onlyAccessKey+": checkout, web. ")
	})
}

func TestTeamAdviceKeepsDashedNamesAsValues(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create --no-rights --require-claim amr=mfa -- -ops", "kmsd user create NAME --team=-ops --invite", "kmsd team update --group GROUP -- -ops")
		s.all(0, "user create bob --team=-ops", "app create --key shop --team=-ops -- -web")
		s.kmsd(0, "team show -- -ops", "kmsd user update NAME --remove-team=-ops", "kmsd app update NAME --remove-team=-ops")
		s.kmsd(2, "app update --remove-key shop -- -web", "kmsd app delete -- -web")
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team update --group dev --audience kmsd --issuer "+secondIssuer+" -- -ops", "kmsd team update --group GROUP -- -ops")
	})
}
