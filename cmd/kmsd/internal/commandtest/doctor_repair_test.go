package commandtest

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantStep requires a next step whose commands match a pattern, and returns the match.
func (d *diagnosis) wantStep(id, pattern string) string {
	d.t.Helper()
	if d.Next == nil {
		d.t.Fatalf("want the step %s after:\n%s", id, d.lines)
	}
	var commands strings.Builder
	mustWork(d.t, doctor.PrintActions(&commands, d.Next.Actions...))
	found := regexp.MustCompile(pattern).FindString(commands.String())
	if d.Next.ID != id || found == "" {
		d.t.Fatalf("got %+v, want the step %s with %q, after:\n%s", d.Next, id, pattern, d.lines)
	}
	return found
}

func TestDoctorLeadsThroughAReplacedDisk(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		n, h := m.newNode(""), m.newSetupHost()
		n.init()
		n.serve()
		n.joined()
		join := func() {
			h.input = n.ask("token", "create").out
			h.setup(cli.ExitOK, "Joined the cluster", h.fileSeal("--join", n.clusterAddr, "--token", "-")...)
			h.serve()
		}
		join()
		time.Sleep(30 * time.Second) // until all vote
		h.stop()
		mustWork(t, os.RemoveAll(h.data))
		mustWork(t, os.MkdirAll(filepath.Join(h.data, "lost+found"), 0o700))
		h.examine().wantCode(cli.ExitFailed).wantStep("join", "setup --join")

		join()
		h.examine().wantStep("remove", "kmsd remove-peer "+uuid)
		former := n.examine().wantStep("remove", uuid)
		if got := n.ask("remove-peer", "--yes", former); got.code != cli.ExitOK {
			t.Fatalf("remove-peer: %+v", got)
		}
		n.examine().wantStep("wait", "kmsd members")
		time.Sleep(30 * time.Second)
		if d := n.examine().want("ok cluster : 3 of 3 voters"); d.Next != nil {
			t.Errorf("got %+v", d.Next)
		}
	})
}

func TestDoctorRecognizesAnEmptiedMachine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newSimulatedMachine(t).newSetupHost()
		h.initAlone(h.fileSeal()...)
		mustWork(t, os.RemoveAll(h.data))
		mustWork(t, os.MkdirAll(filepath.Join(h.data, "lost+found"), 0o700))
		h.examine().wantCode(cli.ExitFailed).wantStep("join", "setup --join")
		mustWork(t, os.Remove(h.path("etc/cluster-id")))
		if d := h.examine().want("skipped node : this machine has no node yet"); d.Next != nil {
			t.Errorf("got %+v", d.Next)
		}
	})
}

func TestDoctorNamesACopiedAddress(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		owner, copier := n.joined(), n.neighbor()
		copier.env["KMSD_CLUSTER_ADVERTISE"] = owner.clusterAddr
		if got := copier.join(strings.TrimSpace(n.ask("token", "create").out), n.clusterAddr); !strings.Contains(got.err, "cluster.advertise") {
			t.Errorf("join: %+v", got)
		}
		copier.whileRunning(func() {
			d := copier.examine()
			d.wantStep("fix", "sudoedit")
			if !strings.Contains(d.Next.Cause, "advertises "+owner.clusterAddr) {
				t.Errorf("got %+v", d.Next)
			}
		})
	})
}

// whileRunning runs a test beside a server that does not become ready.
func (n *testNode) whileRunning(test func()) {
	ctx, cancel := context.WithCancel(n.t.Context())
	var server sync.WaitGroup
	defer server.Wait()
	defer cancel()
	server.Go(func() { run(ctx, []string{"server", "--config", n.config}, n.process(io.Discard, io.Discard)) })
	time.Sleep(20 * time.Second)
	test()
}

func TestDoctorAsksForShares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.changeToShares(nil)
		n.whileRunning(func() {
			n.examine().wantNone(".*systemctl start").wantStep("fix", "sudo kmsd unseal --config")
		})
	})
}

func TestDoctorKnowsThatANodeHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		leaver := n.joined()
		leaver.leave()
		leaver.examine().wantCode(cli.ExitOK).want("warning node : this node has left its cluster").wantNone(".*not finished")
	})
}

func TestRebuildsSayWhatClientsLose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		restore := append([]string{"init"}, n.backupFlags()...)
		n.stop()
		want := func(on *testNode, replacesCA, endsSessions bool, args ...string) {
			t.Helper()
			got := on.run(append(args, "--config", on.config)...)
			before, _, _ := strings.Cut(got.err, "Type yes")
			if strings.Contains(before, "API CA will be replaced") != replacesCA || strings.Contains(before, "All sessions will end") != endsSessions {
				t.Errorf("%q: %+v", args, got)
			}
		}
		want(n, true, true, "recover")
		want(n, false, true, "recover", "--keep-api-ca")
		want(n, false, false, "recover", "--take-over")
		want(n.neighbor(), true, true, restore...)
		want(n.neighbor(), false, true, append(restore, "--keep-api-ca")...)
		want(n.neighbor(), false, false, append(restore, "--rehearsal")...)
	})
}
