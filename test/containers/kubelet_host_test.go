//go:build slow && kubelet

package containers_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// describeCluster prints what helps to understand a failure.
const describeCluster = `kubectl get pods,pvc -A -o wide; kubectl events | tail -n 30
	tail -n 30 /var/log/pods/*/*/*.log; tail failed; journalctl -n 30`

// A kubeHost is a QEMU guest that is both a Kubernetes cluster and its operator's workstation.
type kubeHost struct {
	*testing.T
	disk    *guest.Image
	machine *guest.Machine
}

func newKubeHost(t *testing.T) *kubeHost {
	h := &kubeHost{T: t, disk: newKubernetesDisk(t)}
	copyTree(t, h.disk, newWorkstation(t), "/root")
	h.boot()
	h.run("/etc/kubernetes/install && start && add-volumes")
	h.run("ls *.tar | xargs -n 1 ctr --namespace k8s.io images import")
	h.await("kubectl wait --for=condition=Ready node/host1")
	return h
}

func (h *kubeHost) boot() {
	h.machine = h.disk.Boot(h.T, guest.Options{SlowClock: true, SkipIdle: true, MemoryMiB: 6144, Timeout: time.Hour})
	h.machine.WaitForBoot(h.T)
	h.run("cd /root; set -o pipefail; export PATH=$PATH:/root/bin:/etc/kubernetes GOGC=400 AWS_EC2_METADATA_DISABLED=true")
}

// reboot carries the guest's time over, because each boot begins with the host's.
func (h *kubeHost) reboot() {
	h.run("export -p >environment && date -d '+5 minutes' >clock")
	h.machine.PowerOff(h.T)
	h.boot()
	h.run(`. ./environment && date -s "$(<clock)" && start`)
}

// run runs a command that must succeed, and answers its question with yes.
func (h *kubeHost) run(command string) string {
	h.Helper()
	command = strings.TrimSpace(command)
	h.Log(time.Now().Format(time.TimeOnly), command)
	out, code := h.machine.Try(h.T, "{ "+command+"\n} <<<yes")
	if code != 0 {
		state, _ := h.machine.Try(h.T, describeCluster)
		h.Fatalf("exit code %d\n%s\n%s", code, out, state)
	}
	return strings.TrimSpace(out)
}

// await repeats a command until it succeeds.
func (h *kubeHost) await(command string) string {
	h.Helper()
	return h.run("tries=60; until " + command + "; do ((--tries)) || break; sleep 5; done; ((tries))")
}

func (h *kubeHost) writeFile(name, text string) {
	h.Helper()
	h.run("cat >" + name + " <<'END'\n" + text + "END")
}

func (h *kubeHost) section(heading string) string {
	return manual.Section(h, manual.Kubernetes, heading)
}

// follow runs the commands of a section, and returns their output. replace lists pairs of a text in
// the page and its replacement.
func (h *kubeHost) follow(heading string, replace ...string) (printed string) {
	h.Helper()
	steps := manual.Steps(h.section(heading))
	if len(steps) == 0 {
		h.Fatalf("the section %q has no commands", heading)
	}
	for _, step := range steps {
		printed += h.run(strings.NewReplacer(replace...).Replace(step.Command)) + "\n"
	}
	return printed
}

// awaitVoters waits until three pods are ready, and their nodes are the only voters.
func (h *kubeHost) awaitVoters() {
	h.Helper()
	h.await("kubectl wait --for=condition=Ready pod/kmsd-{0,1,2} --timeout=10s && " +
		"kubectl exec kmsd-0 -- kmsd members | grep '^3 of 3 voters are healthy'")
}

func (h *kubeHost) startLedger() {
	h.run("touch acknowledged failed")
	h.run("systemd-run --unit ledger --same-dir --setenv={PATH,GOGC,AWS_{SHARED_CREDENTIALS_FILE,CA_BUNDLE,EC2_METADATA_DISABLED}} ledger write")
}

func (h *kubeHost) awaitWrite() {
	h.Helper()
	h.run("count=$(wc -l <acknowledged)")
	h.await("(($(wc -l <acknowledged) > count))")
}

// checkLedger waits for another acknowledged write. Then every pod must have all of them, and no
// write may have failed despite the client's retries.
func (h *kubeHost) checkLedger() {
	h.Helper()
	h.awaitVoters()
	h.awaitWrite()
	out := h.run("ledger check")
	if strings.Count(out, "has all") != 3 {
		h.Fatalf("want the ledger on three pods, got:\n%s", out)
	}
	h.Logf("%s\nthe slowest write took %s s", out, h.run("sort -n durations | tail -n 1 && >durations"))
	if failed := h.run("cat failed"); failed != "" {
		h.Errorf("writes have failed:\n%s", failed)
	}
}
