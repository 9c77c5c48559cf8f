package commandtest

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

var largeKey = testkit.JSON{"Description": strings.Repeat("x", 8000)}

// The followers cannot connect to each other, so the leader stays.
func TestDoctorFailsWhileNoWriteCommits(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		leader := e.Leader()
		a, b := (leader+1)%3, (leader+2)%3
		e.network.Cut(memnet.Route{From: a, To: b})
		e.network.SetUplink(leader, memnet.Uplink{MaxPacket: 4000})
		if e.Try(leader, "CreateKey", largeKey) == nil {
			t.Fatal("the large write has passed")
		}
		e.on(leader).want(fmt.Sprintf("failed node kms%d: no write can commit.*MTU.*restart kmsd", leader), "warning cluster : 2 of 3 voters")
		m := newMachine(t)
		m.host.Network = e.network.Machine(a)
		status := m.run("status", "--data", e.Nodes[a].Server.Config().DataDir)
		if want := fmt.Sprint("no write can commit: .*reported by kms", leader); !regexp.MustCompile(want).MatchString(status.out) {
			t.Errorf("a follower's status lacks %q: %v", want, status)
		}
		e.network.Heal()
		e.network.SetUplink(leader, memnet.Uplink{})
		e.Stop(leader)
		e.Start(leader)
		e.Ready()
		e.Must(leader, "CreateKey", largeKey)
		e.on(a).want("ok cluster : 3 of 3 voters").wantNone("failed", ".*no progress")
	})
}

func TestDoctorFindsMemberThatReceivesNothing(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		leader := e.Leader()
		member := (leader + 1) % 3
		e.Stop(member)
		e.Must(leader, "CreateKey", largeKey)
		e.network.SetUplink(leader, memnet.Uplink{MaxPacket: 4000})
		e.Start(member)
		e.Until("the stall", func() bool { return e.Nodes[member].Node.Status().Stall.For > 0 })
		e.on(leader).want("warning cluster : 2 of 3 voters", fmt.Sprintf("failed node kms%d: the node is not ready", member),
			fmt.Sprintf("warning node kms%d: this node is not catching up.*MTU", member))
		e.network.SetUplink(leader, memnet.Uplink{})
		e.Ready()
		e.on(leader).want("ok cluster : 3 of 3 voters").wantNone("failed", ".*no progress")
	})
}

func TestDoctorNamesMTUIfHandshakeTimesOut(t *testing.T) {
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		member := (e.Leader() + 1) % 3
		e.network.SetUplink(member, memnet.Uplink{MaxPacket: 1000})
		e.on(member).want("failed ports .*the TLS handshake times out.*MTU").wantNone(".*no TCP connection")
		e.network.SetUplink(member, memnet.Uplink{})
		e.Ready()
		e.on(member).wantNone("failed")
	})
}

// A slowLog takes 20 seconds for an append while slowDir names its data directory.
type slowLog struct {
	raft.LogStore
	dir     string
	slowDir *atomic.Pointer[string]
}

func wrapSlowLog(dir string, slowDir *atomic.Pointer[string]) func(raft.LogStore) raft.LogStore {
	return func(l raft.LogStore) raft.LogStore { return slowLog{l, dir, slowDir} }
}

func (l slowLog) StoreLogs(logs []*raft.Log) error {
	if dir := l.slowDir.Load(); dir != nil && *dir == l.dir {
		time.Sleep(20 * time.Second)
	}
	return l.LogStore.StoreLogs(logs)
}

func TestSlowDiskIsReportedUntilItIsReplaced(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		leader := e.Leader()
		member := (leader + 1) % 3
		dir := e.Nodes[member].Server.Config().DataDir
		e.slowLog.Store(&dir)
		key := e.NewKey(leader)
		e.Until("the stall", func() bool { return e.Nodes[member].Node.Status().Stall.For > 0 })
		e.on(leader).want("warning cluster : 2 of 3 voters",
			fmt.Sprintf("warning node kms%d: .*its disk is slow.*stop the node, copy its files", member))

		e.Stop(member)
		if err := os.Rename(dir, dir+".slow"); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("cp", "-a", dir+".slow", dir).CombinedOutput(); err != nil {
			t.Fatalf("cp: %v: %s", err, out)
		}
		e.slowLog.Store(nil)
		e.Start(member)
		e.Ready()
		e.Must(member, "DisableKey", testkit.JSON{"KeyId": key})
		e.on(leader).want("ok cluster : 3 of 3 voters").wantNone("failed", ".*no progress")
	})
}

func TestHungWritesAreReportedUntilARestart(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		old := e.Leader()
		other := (old + 1) % 3
		lock := make(chan struct{})
		e.Nodes[old].BeforeAudit(func(r *audit.Record) error {
			if r.EventName == "CreateKey" {
				<-lock
			}
			return nil
		})
		e.Until("a write", func() bool { return e.Try(other, "CreateKey", testkit.JSON{}) == nil })
		e.on(other).want(fmt.Sprintf("warning node kms%d: this node could not take writes.*writes hang.*restart kmsd", old))
		close(lock) // a real process would exit with its goroutines
		e.Stop(old)
		e.Start(old)
		e.Ready()
		e.NewKey(old)
		e.on(other).want("ok cluster : 3 of 3 voters").wantNone("failed", ".*no progress")
	})
}
