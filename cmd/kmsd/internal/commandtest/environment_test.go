package commandtest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestEnvironmentVariables covers empty and invalid values, required flags and the help.
func TestEnvironmentVariables(t *testing.T) {
	t.Parallel()
	file := testtext.WriteFile(t, base+"name: from-file\n")
	for _, tt := range []struct {
		variable, args string
		code           int
		want           string
	}{
		{"KMSD_NAME=", "config check", cli.ExitOK, `name: ""`},
		{"KMSD_API_LISTEN=:1,:2", "config check", cli.ExitOK, "listen:\n  - :1\n  - :2\n  advertise"},
		{"KMSD_API_LISTEN=", "config check", cli.ExitUsage, "--api-listen must name an address"},
		{"KMSD_LOG_LEVEL=loud", "config check", cli.ExitUsage, "--log-level must be one of"},
		{"KMSD_API_MEMORY=x", "config check", cli.ExitUsage, `--api-memory: expected a valid 64 bit int but got "x" (from envar KMSD_API_MEMORY="x")`},
		{"KMSD_API_MEMORY=x", "config check --api-memory=7", cli.ExitOK, "memory: 7\n"},
		{"KMSD_API_MEMORY=x", "server --help", cli.ExitOK, "($KMSD_API_MEMORY)"},
		{"OTHER=x", "join a:1", cli.ExitUsage, "--token"},
		{"KMSD_TOKEN=" + trust.NewToken([32]byte{}).Text(), "join a:1 --drain=1h", cli.ExitUsage, "--drain must be between"},
	} {
		m := newMachine(t)
		name, value, _ := strings.Cut(tt.variable, "=")
		m.env["KMSD_CONFIG"], m.env[name] = file, value
		if got := m.run(strings.Fields(tt.args)...); got.code != tt.code || !strings.Contains(got.out+got.err, tt.want) {
			t.Errorf("%s kmsd %s: got %+v, want exit code %d and %q", name, tt.args, got, tt.code, tt.want)
		}
	}
}

// A credential seal reads its directory from the environment of the command.
func TestCredentialSealUsesTheEnvironment(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	key := testtext.WriteFile(t, strings.Repeat("x", 32))
	seal := "--seal=credential:" + filepath.Base(key)
	if got := n.run("init", "--config", n.config, seal); got.code != cli.ExitFailed || !strings.Contains(got.err, "$CREDENTIALS_DIRECTORY is not set") {
		t.Errorf("without the variable: got %+v", got)
	}
	n.env["CREDENTIALS_DIRECTORY"] = filepath.Dir(key)
	n.init(seal)
	if got := n.run("config", "check", "--config", n.config, seal); got.code != cli.ExitOK || got.err != "" {
		t.Errorf("config check: got %+v", got)
	}
}
