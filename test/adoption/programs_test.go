//go:build slow

package adoption

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// TestAdoption has the tests that need other programs.
func TestAdoption(t *testing.T) {
	t.Parallel()
	runAll(t, map[string]func(*user){"Tutorial": testTutorial, "Signing": testSigning, "Tables": testTables, "Vault": testVault})
}

// start runs a server, and waits until it has printed a text.
func (u *user) start(command, ready string) *realcluster.Daemon {
	u.Helper()
	d := realcluster.StartDaemon(u, u.command("exec "+command))
	u.await(d, ready)
	return d
}

func (u *user) await(d *realcluster.Daemon, text string) {
	u.Helper()
	u.check(launcher.Await(u.Context(), 5*time.Minute, 20*time.Millisecond, func() error {
		if !strings.Contains(d.Output(), text) {
			return fmt.Errorf("it has not printed %q", text)
		}
		return nil
	}, d.Process))
}
