package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// The restored side outgrows the lost one, so its backup has the higher log index.
func TestInitRefusesBackupsOfForkedHistories(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.backup("common")
		revert := n.image()
		n.newKey()
		lost := n.backup("lost")
		revert()
		for range 10 {
			n.newKey()
		}
		n.backup("later")

		rebuilt := n.neighbor()
		args := []string{"init", "--config", rebuilt.config, "--from-backup", n.dir, "--recovery-identity", n.identity}
		got := rebuilt.run(args...)
		if got.code != cli.ExitFailed || !strings.Contains(got.err, "different histories") || !strings.Contains(got.err, lost) {
			t.Fatalf("with both histories: %+v", got)
		}
		n.check(os.Remove(lost))
		if got := rebuilt.run(args...); got.code != cli.ExitOK || !strings.Contains(got.err, "later.backup") {
			t.Errorf("with one history: %+v", got)
		}
	})
}

func TestKeptCopyIsReported(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		n.newKey()
		newer := revert()
		n.putSecret("CreateSecret", "destroyed", "value")
		n.destroySecret("destroyed")
		const noDate = "until you delete them"
		if out := n.succeed("status"); strings.Contains(out, noDate) {
			t.Errorf("without a copy: %s", out)
		}

		n.stop()
		kept := filepath.Join(n.data, "raft.forgotten.1")
		n.check(os.Rename(filepath.Join(newer, "raft"), kept))
		n.serve()
		n.expect(cli.ExitOK, []string{"status"}, noDate, "may have keys that the cluster lacks", "kmsd backup compare '"+kept+"'")
		n.examine().want("warning node .*may have keys that the cluster lacks")

		n.check(os.RemoveAll(kept))
		until(t, "the warning to end", func() bool { return !strings.Contains(n.succeed("status"), kept) })
	})
}
