package commandtest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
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
