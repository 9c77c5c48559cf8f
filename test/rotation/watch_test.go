//go:build slow

package rotation_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// server reads its password only at its start, and opens a new connection every second.
const server = `#!/bin/sh
trap 'exit 0' TERM
echo started
while :; do
	psql -Xw -h 127.0.0.1 -U payments -Atc "SELECT 'connected'" postgres
	sleep 1
done
`

// An application is the server under kmsd run --watch.
type application struct {
	*realcluster.Daemon
	t *testing.T
}

// startApplication runs the manual's command, with only the rights from kmsd app create.
func startApplication(t *testing.T, shell manual.Shell, dbPort string) application {
	check(t, os.WriteFile(filepath.Join(shell.Dir, "server"), []byte(server), 0o700))
	line := manual.Block(t, manual.Section(t, manual.Run, "Restart when a value changes"), "sh")
	line = strings.Replace(strings.TrimSpace(line), "--watch 1m", "--watch 10s", 1)
	cmd := exec.Command("sh", "-ec", `exports=$(kmsd app create payments --secret postgres/payments); eval "$exports"; exec `+line)
	cmd.Dir = shell.Dir
	cmd.Env = append(slices.Clone(shell.Env), "PGPORT="+dbPort)
	return application{realcluster.StartDaemon(t, cmd), t}
}

func (a application) await(what string, done func(output string) bool) {
	a.t.Helper()
	realcluster.Until(a.t, what, func() bool {
		if !a.Running() {
			a.t.Fatalf("kmsd run has exited before %s", what)
		}
		return done(a.Output())
	})
}

func (a application) awaitText(text string) {
	a.t.Helper()
	a.await(text, func(output string) bool { return strings.Contains(output, text) })
}

// wantConnected waits for a new connection of the server, which must have been started that many times.
func (a application) wantConnected(starts int) {
	a.t.Helper()
	a.await("the start", func(output string) bool { return strings.Count(output, "started\n") >= starts })
	seen := len(a.Output())
	a.await("a connection", func(output string) bool { return strings.Contains(output[seen:], "connected\n") })
	if got := strings.Count(a.Output(), "started\n"); got != starts {
		a.t.Fatalf("the server was started %d times, want %d", got, starts)
	}
	a.await("memory use below 40 MB", func(string) bool { return a.residentBytes() < 40e6 }) // a poll may be in progress
	a.t.Logf("kmsd run uses %d bytes", a.residentBytes())
}

func (a application) residentBytes() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid))
	check(a.t, err)
	resident, err := strconv.Atoi(string(regexp.MustCompile(`VmRSS:\s+(\d+)`).FindSubmatch(status)[1]))
	check(a.t, err)
	return resident << 10
}

// restorePassword sets the database's password back, which a rollback of the secret does not do.
const restorePassword = `old=$(kmsd secret get postgres/payments --field password --version AWSPREVIOUS)
kmsd run --env PGPASSWORD=secret:postgres/payments#password -- \
	psql -Xw -h db.example.com -p 5432 -U payments -c "ALTER ROLE CURRENT_USER PASSWORD '$old'" postgres
`

// followRotations takes an application through a rotation, a rollback, a lost quorum and another rotation.
func followRotations(t *testing.T, c *realcluster.Cluster, shell manual.Shell, dbPort string) {
	rotate := func() {
		steps := manual.Steps(manual.Section(t, manual.SecretRotation, "Start a rotation"))
		shell.Run(t, steps[1:]) // the first step creates the secret
	}
	app := startApplication(t, shell, dbPort)
	app.wantConnected(1)
	rotate()
	app.wantConnected(2)

	shell.Run(t, []manual.Step{{Command: restorePassword}})
	seen := len(app.Output())
	app.await("a refusal", func(output string) bool { return strings.Contains(output[seen:], "password authentication failed") })
	c.Run("kmsd", "secret", "rollback", "postgres/payments")
	app.wantConnected(3)

	for _, n := range c.Nodes[1:] {
		c.Kill(n)
	}
	app.awaitText("keeps running with its old values")
	app.wantConnected(3)
	for _, n := range c.Nodes[1:] {
		c.Restart(n)
	}
	app.awaitText("can be read again")
	app.wantConnected(3)

	rotate()
	app.wantConnected(4)
	check(t, app.Stop())
}
