package commandtest

import (
	"maps"
	"testing"
)

func TestKeyShowNamesTheAccountWhoseSecretsUseTheKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		owner := maps.Clone(s.env)
		shared := s.key
		s.useNewAccount()
		tenant := s.env
		s.env = owner
		s.line(0, "", "key share shop --account "+s.account)
		s.env = tenant
		s.newSecret("theirs", shared)
		s.kmsd(0, "secret get theirs")
		s.env = owner
		s.wantAbsent(s.line(0, "", "key show shop", `Callers.* 444455556666 \(calls`), "secretsmanager.amazonaws.com")
	})
}
