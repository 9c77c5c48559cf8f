package commandtest

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestPromptsOnATerminal(t *testing.T) {
	t.Parallel()
	h := newMachine(t).newSetupHost()
	var out testtext.Buffer
	p := h.process(&out, &out)
	terminal := h.terminalWith("one\ntwo\nthree\nfour")
	p.Stdin = terminal
	const unused = "--endpoint=http://127.0.0.1:0"
	code := run(t.Context(), []string{"secret", "put", "a", unused}, p)
	if left, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCINQ); code != cli.ExitUsage || left != 0 || err != nil {
		t.Errorf("exit code %d, and %d pasted bytes are left for the shell (%v): %s", code, left, err, out.Bytes())
	}

	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if run(interrupted, []string{"secret", "delete", "a", unused}, p); !bytes.Contains(out.Bytes(), []byte("interrupted")) {
		t.Errorf("the confirmation was not interrupted: %s", out.Bytes())
	}
}

func TestTypedValuesHaveNoControlCharacters(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		typeTwice := func(line, value string) (code int, output string) {
			typing, terminal := openTerminal(t)
			_, err := typing.WriteString(value + "\n" + value + "\n")
			mustWork(t, err)
			var out testtext.Buffer
			p := s.process(&out, &out)
			p.Stdin = terminal
			code = run(t.Context(), strings.Fields(line), p)
			return code, string(out.Bytes())
		}
		const ctrlV = "\x16\x16" // a Unix terminal takes the first one as a quote for the second
		for _, c := range []struct{ put, get, refused string }{
			{"secret put a", "secret get a", ctrlV},
			{"secret put b --field B", "secret get b --field B", "hunter2\x1b[D"},
			{"parameter put /c", "parameter get /c", "hunter2\u0085"},
		} {
			if code, output := typeTwice(c.put, "ä\tb"); code != cli.ExitOK {
				t.Errorf("%s refuses a tab: %s", c.put, output)
			}
			code, output := typeTwice(c.put, c.refused)
			if code != cli.ExitUsage || !strings.Contains(output, "control character") || strings.Contains(output, "hunter2") {
				t.Errorf("%s with %q: exit code %d: %s", c.put, c.refused, code, output)
			}
			s.line(0, "", c.get, "^ä\tb$")
			s.line(0, "piped\x16", c.put)
			s.line(0, "", c.get, "^piped\x16$")
		}
	})
}
