package commandtest

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/ownersocket"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An examinedCluster has three nodes on separate simulated machines.
type examinedCluster struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	freeGiB atomic.Uint64          // of 100, on every node
	slowLog atomic.Pointer[string] // the data directory whose disk is slow
}

func runExamined(t *testing.T, test func(*testing.T, *examinedCluster)) {
	t.Parallel()
	e := new(examinedCluster)
	synctest.Test(t, func(t *testing.T) {
		e.t, e.network = t, memnet.New(1)
		e.freeGiB.Store(100)
		names := map[string]string{}
		e.Cluster = testcluster.Start(t, testcluster.Options{Network: e.network, AdjustNode: func(c *server.Config) {
			if names[c.DataDir] == "" {
				names[c.DataDir] = fmt.Sprint("kms", len(names))
			}
			c.Name, c.AdminSocket = names[c.DataDir], filepath.Join(c.DataDir, ownersocket.AdminName)
			c.Host.DiskSpace = func() (free, total uint64) { return e.freeGiB.Load() << 30, 100 << 30 }
			c.Host.WrapLogStore = wrapSlowLog(c.DataDir, &e.slowLog)
		}})
		test(t, e)
	})
}

// on runs kmsd doctor on node i's machine, once earlier results have expired.
func (e *examinedCluster) on(i int, args ...string) *diagnosis {
	e.t.Helper()
	time.Sleep(probeReuse)
	return e.atOnce(i, args...)
}

func (e *examinedCluster) atOnce(i int, args ...string) *diagnosis {
	e.t.Helper()
	m := newMachine(e.t)
	m.host.Network = e.network.Machine(i)
	m.useKey(testkit.AccessKey, testkit.RootSecret)
	return m.doctor(append(args, "--data", e.Nodes[i].Server.Config().DataDir)...)
}

func (e *examinedCluster) peer(i int) string {
	return `\S*(` + fmt.Sprint("kms", i) + "|" + e.Nodes[i].Server.Cluster().ID() + ")"
}

func TestDoctorFindsBlockedPair(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.on(0, "--endpoint", e.Endpoint(0)).wantCode(cli.ExitOK).want("ok cluster : 3 of 3 voters",
			"ok node kms0", "ok node kms1", "ok node kms2", "ok clock kms2", "skipped ports kms1: TCP to .* works, but UDP was not tested")
		// Raft does not use the connection between two followers until one of them has to lead.
		leader := e.Leader()
		a, b := (leader+1)%3, (leader+2)%3
		e.network.Cut(memnet.Route{From: a, To: b}, memnet.Route{From: b, To: a})
		d := e.on(leader, "--endpoint", e.Endpoint(leader)).want("ok cluster : 3 of 3 voters",
			fmt.Sprintf("failed ports kms%d: no TCP connection to %s .*ufw allow", a, e.peer(b)),
			fmt.Sprintf("failed ports kms%d: no TCP connection to %s", b, e.peer(a)))
		if d.Failed != 2 {
			t.Errorf("want two failures:\n%s", d.lines)
		}
		e.network.Heal()
		e.on(leader).wantNone("failed")
	})
}

// The new leader counts the old one's silence from its own election, and the first status may be from before that.
func TestDoctorBlamesNoFirewallDuringAnElection(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		for delay := time.Second; delay < 7*time.Second; delay += time.Second / 2 {
			time.Sleep(2 * probeReuse)
			leader := e.Leader()
			a, b := (leader+1)%3, (leader+2)%3
			between := []memnet.Route{{From: a, To: b}, {From: b, To: a}}
			reconnect := e.network.Disconnect(leader, false)
			e.network.Cut(between...) // delays the election
			restore := time.AfterFunc(delay, func() { e.network.Restore(between...) })
			e.atOnce(a).want("failed ports").wantNone(".* to "+e.peer(leader)+" .*although it runs", ".*does not reach this node")
			restore.Stop()
			reconnect()
			e.network.Heal()
		}
	})
}

func TestDoctorBlamesTheWrongClock(t *testing.T) {
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.Nodes[1].Clock.SetSkew(20 * time.Second)
		e.on(0).want("warning clock kms1: the clock is 20s ahead", "ok clock kms0", "ok clock kms2").wantNone("warning clock kms[02]")
		e.Nodes[1].Clock.SetSkew(-2 * time.Minute)
		e.Until("the node to notice", func() bool { return e.Nodes[1].Node.Ready() != nil })
		e.on(0).want("warning clock kms1: the clock is 2m0s behind", "failed node kms1: the node is not ready")
	})
}

func TestDoctorFindsFullDisks(t *testing.T) {
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.freeGiB.Store(8)
		e.on(0).want("warning disk-space kms2: the volume of the data directory has 8192 MiB of 100 GiB free.*du -xh")
		e.freeGiB.Store(1)
		e.on(0).want("failed disk-space kms2: .*a node needs 2048 MiB")
	})
}

func TestDoctorWithoutQuorum(t *testing.T) {
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		e.Stop(2)
		e.on(0).want("warning cluster : 2 of 3 voters", "failed ports kms1: no TCP connection", `skipped node \S+: the node ran no checks: it did not answer`)
		e.Stop(1)
		alone := []string{"failed cluster : no leader answers.*systemctl start kmsd$",
			"failed node kms0: the node is not ready", "skipped clock kms0: no other member told",
			"failed ports kms0: no TCP connection to " + e.peer(1), "failed ports kms0: no TCP connection to " + e.peer(2), "ok disk-space kms0"}
		e.on(0).want(alone...)
		e.on(0, "--endpoint", e.Endpoint(0)).want("failed cluster : the endpoint is unreachable or has no quorum.*ssh NODE sudo kmsd doctor")
		e.Stop(0)
		e.Start(0) // it cannot apply its log now, so it knows the members only from its files
		e.on(0).want(alone...)
	})
}

// TestDoctorFindsBlockedUDP puts a member behind a forwarder of TCP, which drops UDP.
func TestDoctorFindsBlockedUDP(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	first, second := newTestNode(t, "name: kms1\n"), newTestNode(t, "name: kms2\n")
	first.init()
	first.serve()
	first.asRoot()
	front := second.freeAddr()
	forwardTCP(t, front, second.clusterAddr)
	second.env["KMSD_CLUSTER_ADVERTISE"] = front
	if got := second.join(strings.TrimSpace(first.ask("token", "create").out), first.clusterAddr); got.code != cli.ExitOK {
		t.Fatalf("join: %+v", got)
	}
	second.serve()
	until(t, "the finding", func() bool {
		return first.examine().has(`warning ports kms1: UDP to \S+ \(` + front + `\) or back fails.*proto udp`)
	})
}

func forwardTCP(t *testing.T, from, to string) {
	l, err := net.Listen("tcp", from)
	mustWork(t, err)
	dropper, err := net.ListenPacket("udp", from)
	mustWork(t, err)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go forwardConn(in, to)
		}
	})
	t.Cleanup(func() {
		_, _ = l.Close(), dropper.Close()
		accepting.Wait()
	})
}

func forwardConn(in net.Conn, to string) {
	defer in.Close()
	out, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		defer out.Close()
		_, _ = io.Copy(out, in)
	}()
	_, _ = io.Copy(in, out)
}
