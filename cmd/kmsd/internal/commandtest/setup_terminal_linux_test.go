package commandtest

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// openTerminal returns both sides of a pseudo-terminal.
func openTerminal(t *testing.T) (typing, terminal *os.File) {
	typing, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	mustWork(t, err)
	t.Cleanup(func() { typing.Close() })
	mustWork(t, unix.IoctlSetPointerInt(int(typing.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(typing.Fd()), unix.TIOCGPTN)
	mustWork(t, err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	mustWork(t, err)
	t.Cleanup(func() { terminal.Close() })
	return typing, terminal
}

// terminalWith returns a terminal at which text has been typed.
func (h *setupHost) terminalWith(text string) *os.File {
	typing, terminal := openTerminal(h.t)
	_, err := typing.WriteString(text)
	h.must(err)
	return terminal
}

func TestSetupAsks(t *testing.T) {
	t.Parallel()
	const endOfInput = "\x04"
	h := newMachine(t).newSetupHost()
	for _, c := range []struct {
		typed   string
		code    int
		pattern string
	}{
		{"kms1\nnew\nfile\ntpm\n" + endOfInput, cli.ExitUsage, `is not HOST:PORT.*the word new: .*seal type.*tpm needs.*Seal: `},
		{"new\nfile:" + h.path("seal.key") + "\nno\n", cli.ExitUsage, `the word new: .*no TPM.*Use it anyway.*--seal-on-same-disk`},
		{"new\nfile:" + h.path("seal.key") + "\nyes\n" + endOfInput, cli.ExitFailed, `recovery identity.*when you have saved.*is invalid`},
		{"new\nyes\n", cli.ExitOK, `Discard any credentials.*when you have saved.*Still unprotected`},
		{"", cli.ExitOK, `^This machine already is a node`},
	} {
		var out testtext.Buffer
		p := h.process(&out, &out)
		p.Stdin = h.terminalWith(c.typed)
		code := run(t.Context(), h.args([]string{"--nodes", "1"}), p)
		if code != c.code || !regexp.MustCompile("(?s)"+c.pattern).Match(out.Bytes()) {
			t.Fatalf("after typing %q: exit code %d, want %d and %q:\n%s", c.typed, code, c.code, c.pattern, out.Bytes())
		}
	}
}
