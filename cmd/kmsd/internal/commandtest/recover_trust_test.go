package commandtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// joined returns a running node that has joined n's cluster.
func (n *testNode) joined() *testNode {
	n.t.Helper()
	n.asRoot()
	other := n.neighbor()
	if got := other.join(strings.TrimSpace(n.ask("token", "create").out), n.clusterAddr); got.code != cli.ExitOK || strings.Contains(got.err, "remove-peer") {
		n.t.Fatalf("join: %+v", got)
	}
	other.serve()
	return other
}

func TestRecoverTrustDisk(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.joined()
		n.stop()
		want := func(code int, text string, args ...string) {
			t.Helper()
			got := n.run(append([]string{"recover", "--trust-disk", "--config", n.config}, args...)...)
			if got.code != code || !strings.Contains(got.out+got.err, text) {
				t.Fatalf("%q: %+v", args, got)
			}
		}
		want(cli.ExitUsage, "excludes --take-over", "--take-over")
		want(cli.ExitRefused, "has not lost Raft state", "--yes")
		marker := filepath.Join(n.data, "forgotten.json")
		mustWork(t, os.WriteFile(marker, []byte(`{"why": "a test", "since": 1}`), 0o600))
		time.Sleep(time.Minute) // until the other node knows that it has no leader
		want(cli.ExitUsage, "will be lost")
		want(cli.ExitOK, "is trusted", "--yes")
		if _, err := os.Stat(marker); err == nil {
			t.Error("the marker remains")
		}
		n.serve()
	})
}

func TestWipedNodeIsToldToRemoveItsPredecessor(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		wiped := n.joined()
		wiped.stop()
		mustWork(t, os.RemoveAll(wiped.data))
		got := wiped.join(strings.TrimSpace(n.ask("token", "create").out), n.clusterAddr)
		command := regexp.MustCompile("sudo kmsd remove-peer " + uuid).FindString(got.err)
		if got.code != cli.ExitOK || command == "" {
			t.Fatalf("join: %+v", got)
		}
		wiped.serve()
		n.examine().want("failed ports .*another node has replaced .*=> "+command).wantNone("failed ports.*ufw").wantStep("remove", command)
	})
}

func TestOutdatedNodeIsToldToCompareAndRejoin(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.stop()
		image := filepath.Join(n.dir, "image")
		mustWork(t, exec.Command("cp", "-a", n.data, image).Run())
		n.serve()
		n.joined()
		n.joined()
		time.Sleep(30 * time.Second)
		n.stop()
		mustWork(t, os.RemoveAll(n.data))
		mustWork(t, os.Rename(image, n.data))
		for range 2 {
			if got := n.run("server", "--config", n.config); got.code != cli.ExitNotConfigured || !strings.Contains(got.err, "run kmsd doctor") {
				t.Fatalf("server: %+v", got)
			}
		}
		n.examine().want("failed node : this node is outdated.*kmsd backup compare ").wantNone("warning node : the node is stopped")
	})
}
