package commandtest

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestLocalCommandsNameTheNodeOnATerminal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedMachine(t).newNode("name: kms1\n")
		want := func(text string, args ...string) {
			t.Helper()
			out := newScreen(t)
			code := run(t.Context(), append(args, "--config", n.config), n.process(out, out))
			if code != cli.ExitOK || !strings.Contains(string(out.Bytes()), text) {
				t.Fatalf("%q: want %q, got exit code %d and:\n%s", args, text, code, out.Bytes())
			}
		}
		want("its first node, kms1.", "init")
		n.serve()
		n.stop()
		want("recovered on this node, kms1.", "recover", "--yes")
		want("node kms1 was resealed", "seal", "change", "--to", "file:"+filepath.Join(n.dir, "new.key"))
	})
}
