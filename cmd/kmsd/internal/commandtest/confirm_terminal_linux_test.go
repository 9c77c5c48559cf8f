package commandtest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/test/sweep"
	"github.com/kmsd/kmsd/internal/test/testtext"
)

func TestCommandsThatAskOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	h.env["KMSD_DATA"] = t.TempDir()
	for _, line := range []string{"token revoke abc", "xks rotate store --finish", "rotate-recovery --keep-root", "disk remove " + h.path("missing")} {
		declined := func(line string, terminal bool) bool {
			var out testtext.Buffer
			p := h.process(&out, &out)
			if terminal {
				p.Stdin = h.terminalWith("no\n")
			}
			return run(t.Context(), strings.Fields(line), p) == cli.ExitUsage && bytes.Contains(out.Bytes(), []byte("not confirmed"))
		}
		if !declined(line, true) || declined(line+" --yes", true) || declined(line, false) {
			t.Errorf("%s must ask on a terminal without --yes, and only then", line)
		}
	}
}

func TestAppUpdateAsksBeforeItDropsAnEnvironment(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.app(0, "create ci --key shop --branch main"+inProduction)
		for _, c := range []struct {
			flags, typed, subject string
			code                  int
		}{
			{inProduction, "no\n", productionSubject, cli.ExitOK},
			{" --github o/r", "no\n", productionSubject, cli.ExitUsage},
			{" --github o/r", "yes\n", "repo:o/r:ref:refs/heads/release", cli.ExitOK},
		} {
			out := &screen{terminal: (&setupHost{testNode: s.testNode}).terminalWith(c.typed)}
			p := s.process(out, out)
			p.Stdin = out.terminal
			if code := run(t.Context(), strings.Fields("app update ci --branch release"+c.flags), p); code != c.code {
				t.Errorf("%+v: got exit code %d and %s", c, code, out.Bytes())
			}
			s.app(0, "show ci", c.subject)
		}
	})
}
