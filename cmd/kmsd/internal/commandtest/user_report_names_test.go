package commandtest

import "testing"

func TestAdviceOnLeaversKeepsNamesFromBecomingFlags(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create --no-rights -- -t", "app create --key shop --team=-t -- -a", "app rotate -- -a", "user create --team=-t -- -u")
		s.kmsd(0, "user delete --yes -- -u", "kmsd app revoke --env-file FILE -- -a\n", "kmsd app rotate --env-file FILE -- -a\n",
			"kmsd app rotate --finish -- -a\n", "kmsd user report -- -a\n", "kmsd user create --team=-t --invite -- -u\n")
		s.app(0, "revoke --yes -- -a", "kmsd app rotate --env-file FILE -- -a\n")
	})
}
