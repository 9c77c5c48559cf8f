package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestBackupIsNotWrittenToATerminal(t *testing.T) {
	t.Parallel()
	out := newScreen(t)
	code := run(t.Context(), strings.Fields("backup create -o -"), newTestNode(t, "").process(out, out))
	if text := string(out.Bytes()); code != cli.ExitUsage || !strings.Contains(text, "not written to a terminal") {
		t.Errorf("got exit code %d and %q", code, text)
	}
}
