//go:build slow

package helm_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	exampleKey = "arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"
	// asLegacy is a call by the application that the lost writes delete.
	asLegacy = "set -a; . ./legacy.env; echo hello | kmsd encrypt --key orders"
	// traceArguments makes the shell record each command with its expanded arguments.
	traceArguments = "exec 7>>trace; BASH_XTRACEFD=7; set -x"
)

var keyARN = regexp.MustCompile(`arn:aws:kms:[\w:-]+:key/[\w-]+`)

// testFork takes two volumes back to snapshots, while the third has a newer key, secret and revocation.
func testFork(s *site) {
	s.installWithOutsideValues()
	s.connectWorkstation("kmsd-0")
	s.sh("kmsd key create orders; kmsd app create legacy --key orders | grep ACCESS_KEY >legacy.env")
	restoreVolumes := s.snapshotVolumes("kmsd-0", "kmsd-1")
	key := s.makeNewerWrites()
	s.awaitBackupOf(key)
	restoreVolumes()
	s.awaitFork()
	s.wantFailure("kmsd secret get invoices/password", "invoices/password")
	s.sh("! kmsd decrypt invoice.enc")
	s.sh(asLegacy)

	s.shell.Replace = append(s.shell.Replace, exampleKey, key, ".kmsd.svc", "."+s.namespace+".svc")
	s.repairFork()

	if got := s.sh("kmsd decrypt invoice.enc; kmsd secret get invoices/password"); strings.TrimSpace(got) != "paid\nswordfish" {
		s.t.Errorf("the plaintext and the secret are %q", got)
	}
	s.wantFailure(asLegacy, "security token")
	if !strings.Contains(s.read("kmsd-2-audit.jsonl"), `"GetSecretValue"`) {
		s.t.Error("the saved audit records lack the read that kmsd-2 served")
	}
	s.checkNoSecrets()
	warning := regexp.MustCompile("forked|earlier copy")
	for _, p := range s.current() {
		if out := s.awaitStatus(p.Metadata.Name); warning.MatchString(out) {
			s.t.Errorf("%s still warns:\n%s", p.Metadata.Name, out)
		}
	}
	s.compareForkedBackups()
}

// compareForkedBackups follows doctor for each backup in the bucket that has the lost history.
func (s *site) compareForkedBackups() {
	object := regexp.MustCompile(`s3://` + bucket.Name + `/(\S+)`)
	for next := s.awaitAdvice("kmsd-0", "", "compare"); next.ID == "compare"; {
		download, compare := next.Actions[0].Commands[0], fillIn(next.Actions[0].Commands[1])
		key := object.FindStringSubmatch(download)[1]
		check(s.t, os.WriteFile(s.shell.Dir+"/"+path.Base(key), s.bucket.Object(key), 0o600))
		if out, _ := s.try(compare); !strings.Contains(out, "The cluster lacks no") {
			s.t.Fatalf("%s prints:\n%s", compare, out)
		}
		s.removeObject(key)
		realcluster.Until(s.t, "doctor to forget "+key, func() bool {
			var report string
			next, report = s.askDoctor("kmsd-0", "")
			return report != "" && !strings.Contains(report, key)
		})
	}
	s.awaitAdvice("kmsd-0", "", "")
}

// makeNewerWrites returns the ARN of the key that it creates.
func (s *site) makeNewerWrites() string {
	created := s.sh("kmsd key create invoices --json")
	s.sh(`echo paid | kmsd encrypt --key invoices -o invoice.enc
		printf swordfish | kmsd secret put invoices/password --key invoices
		kmsd app delete legacy`)
	// A write needs only two nodes. The third has it once it has answered a read.
	s.sh("kmsd secret get invoices/password --endpoint " + s.forwardPort("kmsd-2"))
	return keyARN.FindString(created)
}

// snapshotVolumes copies the volumes of the first pods while their processes are frozen. restore puts the
// copies back, and lets these pods form a quorum before the last one starts.
func (s *site) snapshotVolumes(names ...string) (restore func()) {
	var processes, save, putBack string
	for _, name := range names {
		dir := work + "/volumes/" + s.sh("kubectl get pvc/data-"+name+" -o jsonpath='{.metadata.uid}'")
		processes += " $(ip netns pids " + s.pod(name).id + ")"
		save += fmt.Sprintf("cp -a %s %[1]s.snapshot\n", dir)
		putBack += fmt.Sprintf("rm -r %s; mv %[1]s.snapshot %[1]s\n", dir)
	}
	s.sh("kill -STOP" + processes + "\n" + save + "kill -CONT" + processes)
	s.wantVoters(3)
	return func() {
		s.scaleTo(0)
		s.sh(putBack)
		s.scaleTo(len(names))
		s.sh("kubectl scale statefulset kmsd --replicas=3")
	}
}

// scaleTo returns once there are n pods, and all are ready.
func (s *site) scaleTo(n int) {
	s.t.Helper()
	s.sh(fmt.Sprint("kubectl scale statefulset kmsd --replicas=", n))
	realcluster.Until(s.t, fmt.Sprint(n, " pods"), func() bool { return len(s.current()) == n && len(s.readyPods()) == n })
}

func (s *site) awaitFork() {
	realcluster.Until(s.t, "the fork warning", func() bool {
		status, _ := s.try("kubectl exec kmsd-2 -- kmsd status") // it fails because the node is not ready
		return strings.Contains(status, "this node has writes")
	})
}

// awaitStatus returns the status of a pod's node once that is ready.
func (s *site) awaitStatus(name string) (status string) {
	realcluster.Until(s.t, "the status of "+name, func() bool {
		var err error
		status, err = s.try("kubectl exec " + name + " -- kmsd status")
		return err == nil
	})
	return status
}

// repairFork follows the page, and waits for the pod that it replaces last.
func (s *site) repairFork() {
	steps := s.steps("If a volume was restored from a snapshot")
	find := func(text string) int {
		return slices.IndexFunc(steps, func(step manual.Step) bool { return strings.Contains(step.Command, text) })
	}
	steps[find("kmsd status")].Command += "[[ $? != 0 ]]\n"
	steps[find("kmsd restore")].Shown = "LOST REVOCATIONS…"
	steps[find("kmsd backup compare")].Command += "[[ $? == 1 ]]\n"

	s.shell.Prelude += "\n" + traceArguments

	// The copy must outlast the pod's cleanup, both with three voters and at a restart.
	locate := find("COPY=")
	s.runSteps(steps[:locate])
	s.wantVoters(3)
	s.sh("kubectl delete pod kmsd-2")
	s.wantVoters(3)

	s.runSteps(steps[locate:])
	s.awaitLog("kmsd-2", "this pod has joined the cluster")
	s.wantVoters(3)

	_, password := s.rootCredential()
	trace := s.read("trace")
	if !strings.Contains(trace, "kubectl exec") || strings.Contains(trace, password) {
		s.t.Errorf("want commands without the secret access key, got:\n%s", trace)
	}
}

// connectWorkstation lets kmsd on the workstation call a pod as the root user.
func (s *site) connectWorkstation(name string) {
	s.shell.Env = append(s.shell.Env,
		"AWS_ENDPOINT_URL="+s.forwardPort(name), "AWS_SHARED_CREDENTIALS_FILE=root.ini", "AWS_CA_BUNDLE=kmsd-ca.pem")
}

// forwardPort stands in for kubectl port-forward, and returns the URL.
func (s *site) forwardPort(name string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(s.t, err)
	s.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client, s.pod(name))
		}
	}()
	return fmt.Sprint("https://localhost:", listener.Addr().(*net.TCPAddr).Port)
}

// relay connects a client to a pod's API. The client notices and reports any failure.
func relay(client net.Conn, p *pod) {
	defer client.Close()
	if p == nil {
		return
	}
	server, err := net.Dial("tcp", p.address("api"))
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
