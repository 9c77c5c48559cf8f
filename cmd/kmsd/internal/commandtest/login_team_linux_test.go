package commandtest

import (
	"io"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestTerminalChoosesEvenTheOnlyOtherTeam(t *testing.T) {
	sweep.Long(t)
	withLoginSite(t, func(t *testing.T, s *loginSite) {
		h := newMachine(t).newSetupHost()
		login := func(typed string, out interface {
			io.Writer
			Bytes() []byte
		}) result {
			p := s.process(out, out)
			p.Stdin = h.terminalWith(typed)
			code := run(t.Context(), []string{"login", s.url, "--sso", "--device", "--yes"}, p)
			return result{code: code, out: string(out.Bytes())}
		}
		s.requireFactor()
		s.wantUnchanged(func() {
			for _, typed := range []string{"\n", "\x04", "yes\n", "shop\n"} {
				s.wantPrinted(login(typed, newScreen(t)), cli.ExitUsage, staysInShop+`\(staff\).*--team`)
			}
			s.wantPrinted(login("staff\n", new(testtext.Buffer)), cli.ExitUsage, staysInShop+"--team") // nobody sees a question
		})
		s.wantPrinted(login("staff\n", newScreen(t)), cli.ExitOK, staysInShop+"team-staff/")
	})
}
