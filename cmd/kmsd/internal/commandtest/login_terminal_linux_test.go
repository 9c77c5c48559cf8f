package commandtest

import (
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestSSOLoginAsksOnATerminal(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		h := newMachine(t).newSetupHost()
		login := func(typed string) result {
			var out testtext.Buffer
			p := s.process(&out, &out)
			p.Stdin = h.terminalWith(typed)
			code := run(t.Context(), []string{"login", s.url, "--sso", "--device", "--issuer-ca", s.provider.caFile}, p)
			return result{code: code, out: string(out.Bytes())}
		}
		s.provider.behave(providerQuirks{claims: map[string]any{"groups": []string{"shop", "bank"}}})
		s.wantPrinted(login("y\n"), cli.ExitFailed, "type the whole word yes")
		s.wantPrinted(login("yes\nyes\nbank\n"), cli.ExitOK, `fingerprint.*Issuer.*Team for this profile \(bank, shop\).*team-bank/`)
	})
}

func TestWhoamiNamesAnInvitedPersonsTeams(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.invite("bob")
		bob.mustAccept()
		bob.onScreen("whoami", `\nTeams +shop\s`)
	})
}
