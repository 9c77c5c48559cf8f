package commandtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// countConnections returns an address at which every connection is counted and closed.
func (m *machine) countConnections() (string, *atomic.Int64) {
	l, count := m.listen(), new(atomic.Int64)
	m.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			count.Add(1)
			_ = c.Close()
		}
	}()
	return l.Addr().String(), count
}

const rotationFunction = "arn:aws:lambda:us-east-1:123456789012:function:db"

func (n *forkNode) tryRotation() (ok bool, answer string) {
	return n.try("secretsmanager RotateSecret", `{"SecretId":"db","RotationLambdaARN":%q,"ClientRequestToken":"%032d"}`, rotationFunction, 2)
}

// stopDuringRotation returns a backup with a rotation that was requested at an endpoint, and stops the node.
func (n *forkNode) stopDuringRotation(endpoint string) string {
	key := testtext.WriteFile(n.t, "EXAMPLE-signing-key-0123456789abcdef")
	account := firstValue(n.call("kms CreateKey", "{}"), "AWSAccountId")
	functions := fmt.Sprintf("%q: {url: 'https://%s/db', accounts: [%q], key-file: %q}\n", rotationFunction, endpoint, account, key)
	n.succeed("config", "set", "rotation.functions="+testtext.WriteFile(n.t, functions))
	n.putSecret("CreateSecret", "db", "password")
	if ok, answer := n.tryRotation(); !ok {
		n.t.Fatal(answer)
	}
	file := filepath.Join(n.dir, "kmsd.backup")
	n.succeed("backup", "create", "-o", file)
	n.stop()
	return file
}

// restoredCopy creates a cluster from a backup on another machine, and does not start it.
func (n *forkNode) restoredCopy(file string, flags ...string) *forkNode {
	c := &forkNode{testNode: n.neighbor(), identity: n.identity, caller: n.caller}
	c.init(append([]string{"--from-backup", file, "--recovery-identity", n.identity}, flags...)...)
	c.useKey(n.caller.AccessKeyID, n.caller.SecretAccessKey)
	return c
}

func (n *forkNode) recoverInPlace() {
	n.stop()
	if got := n.run("recover", "--yes", "--keep-api-ca", "--config", n.config); got.code != cli.ExitOK {
		n.t.Fatalf("recover: %+v", got)
	}
	n.serve()
}

func TestRotationNeedsNoResumeAfterRollbackOrRecovery(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		endpoint, calls := n.countConnections()
		file := n.stopDuringRotation(endpoint)
		n.serve()
		rollBack := func() { n.succeed(n.withKeys("restore", file, "--yes")...) }
		for i, suspend := range []func(){rollBack, n.recoverInPlace, rollBack} {
			suspend()
			time.Sleep(time.Minute)
			calls.Store(0)
			if ok, answer := n.tryRotation(); !ok {
				t.Fatalf("RotateSecret after step %d: %s", i, answer)
			}
			until(t, "the endpoint to be called", func() bool { return calls.Load() > 0 })
		}
	})
}

func TestRestoredClusterCallsNoEndpointBeforeResume(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		endpoint, calls := n.countConnections()
		file := n.stopDuringRotation(endpoint)
		restored := n.restoredCopy(file)
		calls.Store(0)
		wantRefused := func(when string) {
			if ok, answer := restored.tryRotation(); ok || !strings.Contains(answer, "kmsd resume") {
				t.Errorf("RotateSecret %s: %s", when, answer)
			}
		}
		restored.serve()
		wantRefused("at first")
		restored.succeed(restored.withKeys("restore", file, "--yes")...)
		wantRefused("after a rollback")
		restored.recoverInPlace()
		wantRefused("after a recovery")
		time.Sleep(6 * time.Minute)
		if calls.Load() > 0 {
			t.Fatal("the endpoint was called before kmsd resume")
		}
		restored.expect(cli.ExitOK, []string{"resume", "--yes"}, "https://"+endpoint+"/db")
		until(t, "the endpoint to be called", func() bool { return calls.Load() > 0 })
	})
}

func TestRehearsalReachesNothingOfTheOriginal(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		outside, calls := n.countConnections()
		first := n.restoredCopy(n.stopDuringRotation(outside), "--rehearsal")
		calls.Store(0)
		dir := t.TempDir()
		settings := []string{
			"--backup-dir", dir, "--cluster-peers", outside, "--audit-stdout",
			"--audit-syslog", outside, "--audit-await", "syslog", "--audit-unsent", "refuse",
		}
		wantIsolated := func(when string, m *testNode) {
			t.Helper()
			time.Sleep(time.Minute)
			m.want(cli.ExitOK, `(?s).*this cluster is a rehearsal.*`, "", "status")
			if got := m.run(append([]string{"config", "check", "--config", m.config}, settings...)...); got.code != cli.ExitOK {
				t.Errorf("%s: config check: %+v", when, got)
			}
			files, err := os.ReadDir(dir)
			if err != nil || len(files) > 0 || calls.Load() > 0 || strings.Contains(string(m.out.Bytes()), "eventName") {
				t.Fatalf("%s: %d connections, the backups %v, %v, and the output:\n%s", when, calls.Load(), files, err, string(m.out.Bytes()))
			}
		}
		first.examine().wantNone(".*set backup.dir")
		first.serve(settings...)
		first.examine().want("ok backups .*a rehearsal makes no automatic backups").wantNone(".*set backup.dir", ".*has no backup")
		first.succeed("resume", "--yes")
		if ok, answer := first.tryRotation(); ok || !strings.Contains(answer, "rehearsal") {
			t.Errorf("RotateSecret: %s", answer)
		}
		first.stop()
		first.serve(settings...)
		first.newKey()
		time.Sleep(5 * time.Minute)
		wantIsolated("after a restart", first.testNode)

		second := first.neighbor()
		if got := second.join(strings.TrimSpace(first.succeed("token", "create")), first.clusterAddr); got.code != cli.ExitOK {
			t.Fatalf("join: %+v", got)
		}
		second.serve(settings...)
		wantIsolated("after a join", second)
		file := filepath.Join(first.dir, "copy.backup")
		first.succeed("backup", "create", "-o", file)
		second.stop()
		first.stop()
		if got := first.run("recover", "--yes", "--config", first.config); got.code != cli.ExitOK {
			t.Fatalf("recover: %+v", got)
		}
		first.serve(settings...)
		wantIsolated("after a recovery", first.testNode)

		first.stop()
		if err := os.Remove(filepath.Join(first.data, "REHEARSAL")); err != nil {
			t.Fatal(err)
		}
		if got := first.run("server", "--config", first.config); got.code == cli.ExitOK || !strings.Contains(got.out+got.err, "REHEARSAL is missing") {
			t.Errorf("without its marker: %+v", got)
		}

		promoted := n.restoredCopy(file)
		promoted.serve("--backup-dir", dir)
		time.Sleep(time.Minute)
		if status := promoted.succeed("status"); strings.Contains(status, "rehearsal") || !strings.Contains(status, "0 keys and 0 key materials") {
			t.Errorf("restored without the flag:\n%s", status)
		}
	})
}

func TestRehearsalRequiresBackup(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	if got := n.run("init", "--rehearsal", "--config", n.config); got.code != cli.ExitUsage || !strings.Contains(got.err, "requires --from-backup") {
		t.Errorf("got %+v", got)
	}
}

func TestSetupOfRehearsal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		original, rehearsal := m.newSetupHost(), m.newSetupHost()
		out := original.initAlone(original.fileSeal()...)
		original.serve()
		time.Sleep(time.Minute)
		identity := testtext.WriteFile(t, printed(t, out, "recovery identity"))
		flags := []string{"--init", "--rehearsal", "--from-backup", original.path("backups"), "--recovery-identity", identity}
		original.setup(cli.ExitUsage, `a node of a real cluster`, original.fileSeal(flags...)...)
		said := rehearsal.setup(cli.ExitOK, `0 keys in 1 account\..*this cluster is a rehearsal`, rehearsal.fileSeal(flags...)...)
		said += rehearsal.setup(cli.ExitOK, `already is a node`, rehearsal.fileSeal(flags...)...)
		rehearsal.serve()
		rehearsal.useKey(printed(t, out, "access key id"), printed(t, out, "secret access key"))
		token := strings.TrimSpace((&forkNode{testNode: rehearsal.testNode}).succeed("token", "create"))
		second := m.newSetupHost()
		join := second.fileSeal("--join", rehearsal.clusterAddr, "--token", token)
		second.setup(cli.ExitUsage, `--rehearsal requires --from-backup`, append(join, "--rehearsal")...)
		said += second.setup(cli.ExitOK, `Joined the cluster`, join...)
		if strings.Contains(said, "backup.dir") || strings.Contains(said, "audit.syslog") {
			t.Errorf("setup recommends settings that a rehearsal ignores:\n%s", said)
		}
		for _, h := range []*setupHost{rehearsal, second} { // one is running, and one is not
			if got := h.run("doctor", "--config", h.config); !strings.Contains(got.out, "a rehearsal makes no automatic backups") {
				t.Errorf("doctor has tested backup.dir: %+v", got)
			}
			if _, err := os.Stat(h.path("backups")); !os.IsNotExist(err) {
				t.Errorf("backup.dir was created: %v", err)
			}
		}

		rehearsal.examine().want("warning .*this cluster is a rehearsal.*kmsd setup --init --from-backup BACKUP --recovery-identity")
		original.stop()
		restored := m.newSetupHost()
		restored.setup(cli.ExitOK, `set backup.dir.*Set audit.syslog`, restored.fileSeal("--init", "--from-backup", original.path("backups"), "--recovery-identity", identity)...)
		restored.serve()
		restored.wantNoWarning("is a rehearsal")
		restored.examine().wantNone("failed")
	})
}
