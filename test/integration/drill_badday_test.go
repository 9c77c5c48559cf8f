//go:build drill

package integration_test

import (
	"context"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/server/doctor"
)

// A badDay is an accident that an operator repairs with nothing but the printed advice.
type badDay struct {
	operator
	n1, n2, n3 *member
	// backsUp is set if the writes before the accident reach a backup.
	backsUp bool
	ledger  []drillEntry
	// revoked is an access key that works in every image, and is deleted afterward.
	revoked credential
}

const listsKeys = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`

// startBadDay installs three nodes that share a backup.dir.
func startBadDay(t *testing.T, choose func(*operator) installation, backsUp bool) *badDay {
	t.Parallel()
	d := &badDay{deployment: newDeployment(t), backsUp: backsUp}
	t.Cleanup(d.showScreen)
	d.installation = choose(&d.operator)
	t.Cleanup(d.end) // the nodes stop before what they depend on
	within := "1h"
	if backsUp {
		within = "1m"
	}
	d.flags = append(d.flags, "--backup-within "+within, "--seal-on-same-disk", "--drain 300ms")
	d.install()
	d.n1, d.n2, d.n3 = d.members[0], d.members[1], d.members[2]
	d.startApplication()
	d.revoked = d.n1.user(d.rootKey(), "leaver", listsKeys)
	d.ledger = d.n1.write(2)
	d.checkDigests()
	return d
}

// onEveryInstallation runs an accident once for each installation.
func onEveryInstallation(t *testing.T, backsUp bool, accident func(*badDay)) {
	t.Parallel()
	for name, choose := range installations {
		t.Run(name, func(t *testing.T) { accident(startBadDay(t, choose, backsUp)) })
	}
}

// goOn makes the writes that the accident endangers.
func (d *badDay) goOn() {
	running := d.alive()
	last := running[len(running)-1]
	last.iam(d.rootKey(), "DeleteAccessKey", "UserName", "leaver", "AccessKeyId", d.revoked.AccessKeyID)
	d.ledger = append(d.ledger, last.write(3)...)
	if d.backsUp {
		d.awaitNothingUnbacked()
	}
}

// restore makes the writes, and puts some machines back to before them. All nodes are then stopped.
func (d *badDay) restore(machines ...*member) {
	images := takeImages(machines...)
	d.goOn()
	d.crashAll()
	revert(images)
}

// wantRepaired follows the advice, which must include a command with each of the words.
func (d *badDay) wantRepaired(first *member, words ...string) {
	t := d.t
	t.Helper()
	d.repair(first)
	wantText(t, d.ran, words...)
	if want := len(d.members) - len(d.lost); len(d.alive()) != want || d.memberCount() != want {
		t.Fatalf("%d nodes run, and the cluster has %d members; want %d", len(d.alive()), d.memberCount(), want)
	}
	d.wantServed()
	for _, m := range d.alive() {
		if found := d.asRoot(m, "find /var/lib/kmsd -ignore_readdir_race -user root"); found != "" {
			t.Errorf("on %s, these files belong to root:\n%s", m.name, found)
		}
	}
}

// wantServed checks that the running nodes serve the application and the ledger, and refuse the revoked access key.
func (d *badDay) wantServed() {
	t := d.t
	t.Helper()
	d.wantApplicationWorks()
	d.wantLedger(d.ledger)
	for _, m := range d.alive() {
		_, err := d.kms(m, as(d.revoked)).ListKeys(t.Context(), &kms.ListKeysInput{})
		if err == nil || !strings.Contains(err.Error(), "UnrecognizedClientException") {
			t.Errorf("%s answers the deleted access key with %v", m.name, err)
		}
	}
}

// startBehind starts a restored node beside an intact one, which tells it that its disk is old.
func (d *badDay) startBehind(m *member) {
	supervise("the old disk to be noticed", func(m *member) bool { return len(m.files("raft.forgotten")) > 0 && warns("state-lost")(m) }, m)
}

// restoreAfterRestart is restore for machines whose old disks the others can tell by their number of starts.
func (d *badDay) restoreAfterRestart(machines ...*member) {
	images := takeImages(machines...)
	d.restartWith()
	d.goOn()
	d.crashAll()
	revert(images)
}

func TestDrillDoctorTwoRestoredAndNoticed(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.restoreAfterRestart(d.n1, d.n2)
		d.start(d.n3)
		d.startBehind(d.n1)
		d.startBehind(d.n2)
		d.wantRepaired(d.n3, "recover --trust-disk")
	})
}

func (d *badDay) fork() {
	startAll(d.n1, d.n2)
	d.start(d.n3)
	supervise("the fork to be reported", warns("forked-member"), d.n1, d.n2)
}

func TestDrillDoctorFork(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		d.restore(d.n1, d.n2)
		d.fork()
		d.wantRepaired(d.n1, "--keep-newer", "-delete", "setup --join", "resume")
		if got := strings.Count(d.ran, "kmsd restore "); got != 1 {
			d.t.Errorf("the fork took %d restores:\n%s", got, d.ran)
		}

		// Without a leader, the node that has joined again cannot apply the removal of its former self.
		d.awaitVoters(3)
		d.crashAll()
		d.lose(d.n1, d.n2)
		d.wantRepaired(d.n3, "kmsd recover")
	})
}

func TestDrillDoctorForkWithWritesOnBothSides(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.restore(d.n1, d.n2)
		d.fork()
		d.ledger = append(d.ledger, d.n1.write(2)...)
		d.wantRepaired(d.n3, "--missing", "setup --join")
	})
}

// A rollback to the node would make the backup's later revocation look intended.
func TestDrillDoctorForkedNodeIsBehindABackup(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		images := takeImages(d.n1, d.n2)
		d.ledger = append(d.ledger, d.n1.write(2)...)
		d.checkDigests()
		d.n3.stop()
		d.goOn()
		d.crashAll()
		revert(images)
		d.fork()
		d.wantRepaired(d.n1, "--missing")
	})
}

// The rotation also renews the certificates, so the two sides refuse each other's handshakes.
func TestDrillDoctorForkAcrossRootKeyRotation(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		images := takeImages(d.n1, d.n2)
		d.rotateRoot()
		d.goOn()
		d.crashAll()
		revert(images)
		d.fork()
		wantText(d.t, d.n1.admin("remove-peer", d.n3.name).stderr, "has writes that this cluster lacks", "not confirmed")
		d.wantRepaired(d.n1, "--missing", "rotate-root", "setup --join")
	})
}

func TestDrillDoctorAllRestored(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		d.restore(d.members...)
		startAll(d.members...)
		if out, clean := d.shell(d.n1, "sudo kmsd doctor"); clean {
			d.t.Errorf("kmsd doctor passes just after the start:\n%s", out)
		}
		d.wantRepaired(d.n1, "--keep-newer", "resume")
		d.followManual()
	})
}

func (d *badDay) lose(machines ...*member) {
	d.gone = "nodes"
	d.lost = machines
}

func TestDrillDoctorQuorumLost(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.goOn()
		d.crashAll()
		d.lose(d.n2, d.n3)
		d.wantRepaired(d.n1, "--gone nodes", "recover --take-over", "resume")
		d.wantNoRestart()
	})
}

// wantNoRestart checks that the application still has the session from before the accident.
func (d *badDay) wantNoRestart() {
	d.t.Helper()
	if strings.Contains(d.saw, doctor.RestartClients) {
		d.t.Error("the repair has ended the sessions")
	}
}

// The two nodes have a quorum of their own, and are still in the load balancer.
func TestDrillDoctorLostNodesReturn(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.goOn()
		d.crashAll()
		d.lose(d.n2, d.n3)
		d.wantRepaired(d.n1, "recover --take-over")
		d.ledger = append(d.ledger, d.n1.write(2)...)

		d.gone, d.lost = "", nil
		supervise("the old nodes to be fenced", isFenced, d.n2, d.n3)
		isTurnedAway := func(err error) bool { return err != nil && strings.Count(err.Error(), "This node is fenced") == 2 }
		for _, m := range []*member{d.n2, d.n3} {
			d.application().await(m, "turn the application away", isTurnedAway)
		}
		d.application().await(d.n1, "serve the application", func(err error) bool { return err == nil })
		supervise("the split to be reported", warns("two clusters are running"), d.members...)
		d.wantRepaired(d.n1, "n2$ sudo kmsd doctor", "n3$ sudo kmsd doctor", "backup compare", "setup --join")
		d.wantNoRestart()
		d.awaitVoters(3)
	})
}

// A node's disk is replaced by an empty one. Later another node's whole machine is replaced.
func TestDrillDoctorReplacedDisk(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.goOn()
		d.n2.crash()
		d.asRoot(d.n2, "rm -r /var/lib/kmsd && mkdir -p /var/lib/kmsd/lost+found")
		d.wantRepaired(d.n1, "n2$ sudo kmsd doctor", "setup --join", "remove-peer")
		d.wantFailureTolerated(d.n1)

		d.n3.crash()
		d.lose(d.n3)
		d.wantRepaired(d.n1, "--gone nodes", "sudo kmsd token create", "n4$ sudo kmsd setup --join")
		d.wantFailureTolerated(d.n2)
		if strings.Contains(d.saw, "although it runs") {
			d.t.Error("kmsd doctor has blamed the firewall for a crash")
		}
		d.wantNoRestart()
	})
}

// wantFailureTolerated checks that the others serve and write without a member, and starts that again.
func (d *badDay) wantFailureTolerated(m *member) {
	d.t.Helper()
	if voters := d.voters(); voters != 3 {
		d.t.Fatalf("kmsd doctor has no next step, but %d members vote", voters)
	}
	m.crash()
	d.ledger = append(d.ledger, d.alive()[0].write(1)...)
	d.wantApplicationWorks()
	startAll(m)
}

func TestDrillDoctorSurvivorIsBehindItsBackup(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		d.n1.stop()
		d.goOn()
		d.crashAll()
		d.lose(d.n2, d.n3)
		d.wantRepaired(d.n1, "recover", "--keep-newer")
		wantText(d.t, d.saw, "WARNING: the backup "+d.backups)
	})
}

func TestDrillDoctorOneSurvivorIsOld(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.restoreAfterRestart(d.n1)
		d.lose(d.n2)
		d.start(d.n3)
		d.startBehind(d.n1)
		d.n1.stop()
		wantText(d.t, d.n1.run("recover").stderr, "n3 at "+d.n3.cluster+" has a later log")
		d.n3.stop()
		wantText(d.t, d.n1.run("recover").stderr, "member n3 at "+d.n3.cluster+" is ahead", "not confirmed")
		d.start(d.n3)
		d.wantRepaired(d.n1, "n3$ sudo kmsd recover --take-over", "setup --join")
		d.wantNoRestart()
	})
}

func TestDrillDoctorOnlyTheBackupIsLeft(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		d.goOn()
		d.crashAll()
		d.lose(d.n2, d.n3)
		must(d.t, "deleting the data", 0, os.RemoveAll(d.n1.data))
		d.gone = "all"
		d.wantRepaired(d.n1, "--gone all", "--keep-api-ca --from-backup", "resume")
	})
}

func TestDrillDoctorSealLost(t *testing.T) {
	onEveryInstallation(t, true, func(d *badDay) {
		d.goOn()
		d.n1.stop()
		d.loseSeals()
		d.gone = "seal"
		d.wantRepaired(d.n1, "--gone seal", "--from-backup")
		d.restartWith()
		d.wantApplicationWorks()
		d.wantLedger(d.ledger)
	})
}

func TestDrillDoctorTwoClusters(t *testing.T) {
	onEveryInstallation(t, false, func(d *badDay) {
		d.crashAll()
		d.ok(d.n1.run("recover", "--keep-api-ca", "--yes"))
		startAll(d.members...)
		d.n1.id = d.n1.nodeID()
		d.goOn()
		supervise("the split to be reported", warns("two clusters are running"), d.members...)
		d.wantRepaired(d.n1, "--keep-newer", "setup --join")
	})
}

func TestDrillDoctorIsCalmDuringRestarts(t *testing.T) {
	d := startBadDay(t, withKeyFile, true)
	for _, m := range d.members {
		d.ledger = append(d.ledger, m.write(1)...)
		m.stop()
		d.wantCalmAdvice("with a node stopped", d.members...)
		m.launch()
		d.wantCalmAdvice("while a node starts", d.members...)
		startAll(m)
	}
	d.crashAll()
	for _, m := range d.members {
		m.launch()
		d.wantCalmAdvice("during a cold start", d.members...)
	}
	startAll(d.members...)
	d.wantApplicationWorks()
	d.wantLedger(d.ledger)
}

func TestDrillDoctorNamesAStarvedCPU(t *testing.T) {
	d := startBadDay(t, withKeyFile, false)
	ctx, cancel := context.WithCancel(t.Context())
	var throttle sync.WaitGroup
	defer throttle.Wait()
	defer cancel()
	for i, m := range d.members {
		throttle.Go(func() {
			for ctx.Err() == nil {
				_ = m.Cmd.Process.Signal(syscall.SIGSTOP) // a node that has exited fails the test below
				time.Sleep(time.Duration(900+100*i) * time.Millisecond)
				_ = m.Cmd.Process.Signal(syscall.SIGCONT)
				time.Sleep(60 * time.Millisecond)
			}
		})
	}
	d.wantCalmAdvice("with little CPU time", d.members...)
	d.n1.awaitOutput("gets too little CPU time", "doctor")
	cancel()
	d.wantApplicationWorks()
}
