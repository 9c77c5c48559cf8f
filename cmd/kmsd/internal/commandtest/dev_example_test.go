package commandtest

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The access key in AWS's documentation.
const (
	exampleKeyID  = "AKIAIOSFODNN7EXAMPLE"
	exampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
)

func TestDevWithExampleSecret(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const warning = "warning node .*published example secret.*" + exampleKeyID
		m, dir := newSimulatedMachine(t), memnet.TempDir(t)
		m.chooseRoot(exampleKeyID, exampleSecret)
		d := m.runDev("--nodes", "1", "--expose", "--listen", "0.0.0.0:9400")
		if log := string(d.log.Bytes()); !strings.Contains(log, "has full access") {
			t.Errorf("exposed, it prints %q", log)
		}
		m.doctor("--endpoint", d.endpoint).wantCode(cli.ExitOK).want(warning + " => env -u .* kmsd dev")
		call := func(args ...string) string {
			got := m.run(append(args, "--endpoint", d.endpoint)...)
			if got.code != cli.ExitOK {
				t.Fatalf("%q: %+v", args, got)
			}
			return got.out
		}
		call("token", "create")
		identity := fileWith(t, []byte(call("rotate-recovery", "--keep-root")))
		file := filepath.Join(dir, "dev.backup")
		call("backup", "create", "-o", file)
		d.stop()

		n := newSimulatedNode(t)
		n.init("--from-backup", file, "--recovery-identity", identity)
		n.serve()
		fix := "kmsd root-credential reset --config " + n.config
		n.examine().want(warning + " => sudo " + fix + "$")
		if got := n.run(append(strings.Fields(fix)[1:], "--yes")...); got.code != cli.ExitOK {
			t.Fatalf("the fix: %+v", got)
		}
		time.Sleep(probeReuse)
		n.examine().wantNone(".*example secret")
	})
}
