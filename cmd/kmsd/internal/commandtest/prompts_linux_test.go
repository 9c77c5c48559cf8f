package commandtest

import (
	"bytes"
	"context"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/test/testtext"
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
