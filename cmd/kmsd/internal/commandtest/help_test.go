package commandtest

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestHelpListsNodeSettingsOnce(t *testing.T) {
	t.Parallel()
	for _, command := range commandModel().Leaves(true) {
		if !HasFlag(command, "api-memory") {
			continue
		}
		help := runCLI(t, strings.Fields(command.Path()+" --help")...).out
		isServer := command.Path() == "server"
		if strings.Contains(help, "--api-memory") != isServer || strings.Contains(help, "kmsd help server") == isServer {
			t.Errorf("kmsd %s has the help:\n%s", command.Path(), help)
		}
	}
	m := newMachine(t)
	m.wantPrinted(m.run("recover", "--help"), cli.ExitOK, "--config=.*--data=.*--take-over")
	m.wantPrinted(m.run("setup", "--help"), cli.ExitOK, "--init .*--seal=.*--api-name=")
}
