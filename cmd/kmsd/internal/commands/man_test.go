package commands

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestManual checks that the man page lists all commands and flags, and that no line of a help text
// is interpreted as a roff request.
func TestManual(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	got := runCLI(t, "man")
	if got.code != cli.ExitOK || !strings.HasPrefix(got.out, ".TH KMSD 1 ") {
		t.Fatalf("got %.200q", got.out)
	}
	for _, command := range Model().Leaves(true) {
		if !strings.Contains(got.out, "\n.SS kmsd "+roff(command.Path())) {
			t.Errorf("kmsd %s is missing", command.Path())
		}
		for _, flags := range command.AllFlags(true) {
			for _, flag := range flags {
				if !strings.Contains(got.out, "\n.B "+roff("--"+flag.Name)) && flag.Short == 0 {
					t.Errorf("kmsd %s: --%s is missing", command.Path(), flag.Name)
				}
			}
		}
	}
	if got, want := roff(".a\n'b\\-c"), "\\&.a\n\\(aqb\\e\\-c"; got != want {
		t.Errorf("roff gives %q, want %q", got, want)
	}
}
