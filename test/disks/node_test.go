//go:build slow

package disks

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	hostName = "kms1.example.com"
	// slowly makes kmsd setup wait as long as an emulated machine may need.
	slowly = " --wait 9m"

	serving  = "StatusText=serving"
	diskFull = "StatusText=.*(of the disk is free|no space left on device)"
)

// testNode follows a node under systemd from the package's installation to its removal, in two boots.
// After each mishap, everything that the node has encrypted must still decrypt.
func testNode(t *testing.T, c *realcluster.Cluster) {
	h := newHost(t, c.Binary)
	h.boot()
	h.machine.WaitForBoot(t)
	h.install()
	h.machine.ExtendPCRs(t) // so that the next boot has other values
	h.setUp()
	h.checkSandbox()
	h.joinSecondNode()
	h.checkDoctor()
	h.checkEnvironmentFile()
	h.run("systemctl kill --signal KILL second") // it has no vote
	h.upgrade()
	h.kill("KILL")
	h.kill("QUIT") // ends the process as a panic does
	h.freeze()
	h.fillDisk()
	h.awaitUnit(diskFull)
	h.freeDisk()

	h.bootWithFullDiskAndNoDNS()
	h.freeDisk()
	h.startWithLateVolume()
	h.mountAsDoctorSays()
	h.checkInvalidSettings()
	h.clearTPM()
	h.recoverWithTPM()
	h.purge()
}

// setUp creates a cluster. Its seal must be the TPM, without being told.
func (h *host) setUp() {
	h.run("echo " + guest.Address + " " + hostName + " >>/etc/hosts")
	h.printed = h.run("kmsd setup --init --cluster-advertise " + hostName + ":9500 --api-name 127.0.0.1" + slowly)
	contains(h.T, h.printed, "only this machine's TPM can decrypt", "The node is ready", "Still unprotected")
	h.awaitUnit("UnitFileState=enabled", "ActiveState=active", serving)
	h.connect()
	h.use()

	pid := h.property("MainPID")
	contains(h.T, h.run("kmsd setup"+slowly), "already is a node")
	h.wantUnit("MainPID=" + pid)
}

// checkSandbox checks what the unit must still allow, and what it must prevent.
func (h *host) checkSandbox() {
	h.run("until compgen -G '/var/backups/kmsd/*.backup'; do sleep 1; done")
	pid := h.property("MainPID")
	h.run("systemctl reload kmsd")
	h.wantUnit("MainPID="+pid, "ReloadResult=success")
	contains(h.T, h.run("cat /proc/"+pid+"/status"), "NoNewPrivs:\t1", "Seccomp:\t2", "CapBnd:\t0000000000000000")
	h.refused("Read-only file system", "touch /proc/"+pid+"/root/etc/kmsd/file")
	h.run("grep -x 0 /sys/fs/cgroup/system.slice/kmsd.service/memory.swap.max")
}

// joinSecondNode runs the line that the setup has printed. The node shares the machine, so it gets its
// own ports and directories, and a transient unit. Its seal is a key file, for variety.
func (h *host) joinSecondNode() {
	const config = " --config /etc/second/kmsd.yaml"
	h.run(h.value(`(?m)^ +(echo kmsd1\..*)$`) + config + slowly + " --name second --data /srv/second --backup-dir /srv/backups" +
		" --cluster-listen " + guest.Address + ":9501 --api-listen :9401 --metrics-listen 127.0.0.1:9601" +
		" --seal file:/etc/second/seal.key --seal-on-same-disk")
	h.run("systemd-run --unit second --uid kmsd -p Type=notify kmsd server" + config)
	// A new node registers its name once it has the state, which can take until after it is ready.
	h.run("for attempt in {1..60}; do kmsd members | grep -w second && break; sleep 1; done")
	contains(h.T, h.run("kmsd members"), "second")
}

// checkDoctor shows that a node can examine itself inside the sandbox. Emulation can fail the checks
// that measure time, so the exit code does not count, and a check that ran out of time is repeated.
func (h *host) checkDoctor() {
	timedOut := regexp.MustCompile(`(?m)^\w+ +(seal|backups) .*(did not finish|deadline exceeded)|localhost: the node ran no checks`)
	var out string
	for range 10 {
		out, _ = h.machine.Try(h.T, "kmsd doctor | cat") // a terminal gets only the checks that did not pass
		if !timedOut.MatchString(out) {
			break
		}
	}
	if !regexp.MustCompile(`(?m)^ok +seal .*credential`).MatchString(out) ||
		regexp.MustCompile(`(?m)^(failed|skipped) +(seal|swap|certificates|backups) |not permitted`).MatchString(out) {
		h.Errorf("kmsd doctor reports:\n%s", out)
	}
}

func (h *host) kill(signal string) {
	restarts, err := strconv.Atoi(h.property("NRestarts"))
	check(h.T, err)
	h.run("systemctl kill --signal " + signal + " kmsd")
	h.awaitUnit(fmt.Sprint("NRestarts=", restarts+1), "ActiveState=active")
	h.use()
}

// freeze suspends the process until the watchdog ends it. It keeps the unit's own timeout, because an
// emulated node that is healthy could miss a shorter one, and it waits by the guest's clock.
func (h *host) freeze() {
	const killed = "Failed with result 'watchdog'"
	if log := h.log(); strings.Contains(log, killed) {
		h.Fatalf("the watchdog has ended a running node:\n%s", log)
	}
	pid := h.property("MainPID")
	h.run("kill -STOP " + pid + " && while test -d /proc/" + pid + "; do sleep 3; done")
	h.awaitUnit("MainPID=[1-9].*", "ActiveState=active", serving)
	contains(h.T, h.log(), killed)
	h.use()
}

func (h *host) unmount() {
	h.run("systemctl stop kmsd && umount /var/lib/kmsd")
	h.run("while systemctl is-active --quiet var-lib-kmsd.mount; do sleep 1; done")
}

// startWithLateVolume shows that the unit mounts the data volume, and waits for it. Another unit holds
// up the mount until the test releases it.
func (h *host) startWithLateVolume() {
	h.unmount()
	h.run("systemd-run --no-block --unit late-disk -p Type=oneshot -p DefaultDependencies=no -p Before=var-lib-kmsd.mount " +
		"sh -c 'until test -e /run/disk-ready; do sleep 1; done'")
	h.run("systemctl start --no-block kmsd")
	h.run("systemd-run -p Type=oneshot true") // a later job has finished, so the node's has had its turn
	contains(h.T, h.run("systemctl list-jobs kmsd.service"), "waiting")
	h.wantUnit("ActiveState=inactive", "MainPID=0")
	h.run("touch /run/disk-ready")
	h.awaitUnit("ActiveState=active", serving)
	h.use()
}

// mountAsDoctorSays runs the next step that kmsd doctor prints for a volume that is not mounted.
func (h *host) mountAsDoctorSays() {
	const says = "the data directory's volume is not mounted"
	h.unmount()
	out, _ := h.machine.Try(h.T, "kmsd config check --config /etc/kmsd/kmsd.yaml >/dev/null")
	contains(h.T, out, says, "sudo mount /var/lib/kmsd")
	out, _ = h.machine.Try(h.T, "kmsd doctor --config /etc/kmsd/kmsd.yaml")
	fix := regexp.MustCompile(says + `\.\s+Next, on this machine:\s+(.*)`).FindStringSubmatch(out)
	if fix == nil {
		h.Fatalf("kmsd doctor reports:\n%s", out)
	}
	h.run(fix[1])
	h.awaitUnit("ActiveState=active", serving)
	h.use()
}

// fillDisk writes as the node's user, which cannot take the blocks that ext4 reserves for root.
func (h *host) fillDisk() {
	h.refused("No space left", `runuser -u kmsd -- sh -c 'fallocate -l 1G $0; cat /dev/zero >>$0' /var/lib/kmsd/filler`)
}

// freeDisk shows that the node recovers without a restart.
func (h *host) freeDisk() {
	pid := h.property("MainPID")
	h.run("rm /var/lib/kmsd/filler")
	h.awaitUnit("ActiveState=active", serving)
	h.wantUnit("MainPID=" + pid)
	h.use()
}

// bootWithFullDiskAndNoDNS reboots with other PCRs. The node must unseal, and must not hold up the boot
// while it is not ready.
func (h *host) bootWithFullDiskAndNoDNS() {
	const readPCRs = "cat /sys/class/tpm/tpm0/pcr-sha256/{0..15}"
	before := strings.Fields(h.run(readPCRs))
	h.run("sed -i /" + hostName + "/d /etc/hosts")
	h.fillDisk()
	h.machine.PowerOff(h.T)

	h.boot()
	h.run("systemctl start multi-user.target") // waits for the boot
	for i, value := range strings.Fields(h.run(readPCRs)) {
		if value == before[i] {
			h.Fatalf("PCR %d has not changed", i)
		}
	}
	if after := h.run("systemctl show --value --property After multi-user.target"); strings.Contains(after, "kmsd.service") {
		h.Fatal("the boot waits for the node to be ready")
	}
	h.awaitUnit("StatusText=(serving|.*of the disk is free|.*no space left on device)") // the reserve is barely enough for the audit log
	contains(h.T, h.log(), "released its reserved disk space", "instead="+guest.Address+":9500")
	if strings.Contains(h.machine.Console.Output(), "rdering cycle") {
		h.Fatal("systemd found an ordering cycle")
	}
}

// checkInvalidSettings shows that systemd does not retry what cannot succeed. It leaves the node stopped.
func (h *host) checkInvalidSettings() {
	h.run("systemctl stop kmsd")
	h.wantUnit("Result=success")
	h.run("echo 'unknown: 1' >>/etc/kmsd/kmsd.yaml")
	h.refused("Job for kmsd.service failed", "systemctl start kmsd")
	h.wantUnit("ActiveState=failed", "ExecMainStatus=2")
	h.run("sed -i /^unknown:/d /etc/kmsd/kmsd.yaml")
}

// clearTPM destroys the seal, and repairs the node with the spare passphrase while systemd keeps trying.
func (h *host) clearTPM() {
	h.machine.ClearTPM(h.T)
	h.run("systemctl start --no-block kmsd")
	h.awaitUnit("SubState=auto-restart", "ExecMainStatus=243")
	h.refused("--reseal", "kmsd setup")

	passphrase := guest.Answer{Prompt: "Spare passphrase: ", Line: h.value(`spare passphrase {2,}(\S+)`)}
	contains(h.T, h.machine.Run(h.T, "kmsd setup --reseal"+slowly, passphrase), "Resealed", "The node is ready")
	h.use()
}
