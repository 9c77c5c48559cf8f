//go:build drill

package integration_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// replaceSeals gives all stopped members a new key file, with the root key in a backup, and starts them.
func (f *deployment) replaceSeals(backup string) {
	f.t.Helper()
	for _, m := range f.members {
		f.ok(m.run("seal", "change", "--to", "file:"+m.seal, "--from-backup", backup, "--recovery-identity", f.identity()))
		m.env = []string{"KMSD_NAME=" + m.name}
	}
	startAll(f.members...)
}

// TestDrillLostSeals loses every key file, and then the power. The only backup predates the ledger.
func TestDrillLostSeals(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	backup := filepath.Join(f.dir, "old.backup")
	f.ok(f.members[0].local("backup", "create", "-o", backup))
	ledger := f.leader().write(3)
	for _, m := range f.members {
		must(t, "deleting the key file", 0, os.Remove(m.seal))
	}
	f.members[0].wantReported("no seal opens the node")
	f.crashAll()
	wantText(t, f.members[0].run("server").stderr, "kmsd seal change --from-backup")
	f.replaceSeals(backup)
	f.wantRecovered(ledger)
}

// TestDrillSelfSealedCluster overrides the refusal to seal every node under the cluster's own key, and cuts the power.
func TestDrillSelfSealedCluster(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	backup := filepath.Join(f.dir, "old.backup")
	f.ok(f.members[0].local("backup", "create", "-o", backup))
	ledger := f.leader().write(3)
	own := "awskms:" + ledger[0].key
	for i, m := range f.members {
		m.env = append(m.env,
			"AWS_ENDPOINT_URL_KMS=https://"+f.members[(i+1)%3].api, "AWS_CA_BUNDLE="+f.root.APICAFile,
			"AWS_ACCESS_KEY_ID="+f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+f.root.SecretAccessKey,
			"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null")
		wantText(t, m.run("seal", "change", "--to", own).stderr, "--seal-under-own-key")
		f.ok(m.run("seal", "change", "--to", own, "--seal-under-own-key"))
		m.env = append(m.env, "KMSD_SEAL="+own)
		m.replace(m.program)
	}
	f.members[0].wantReported("the seal is a key of this cluster")
	f.members[0].correctSealEnvironment()
	f.crashAll()
	f.replaceSeals(backup)
	f.wantRecovered(ledger)
}

// correctSealEnvironment saves a wrong credential for the KMS seal's next start, and follows doctor's remedy.
func (m *member) correctSealEnvironment() {
	t := m.f.t
	t.Helper()
	path := filepath.Join(filepath.Dir(m.config), "seal.env")
	untilSecret := "AWS_ACCESS_KEY_ID=" + m.f.root.AccessKeyID + "\nAWS_SECRET_ACCESS_KEY="
	must(t, "writing seal.env", 0, os.WriteFile(path, []byte(untilSecret+"wrong\n"), 0o600))
	wantText(t, m.run("doctor").stdout, "sudoedit /etc/kmsd/seal.env")
	must(t, "correcting seal.env", 0, os.WriteFile(path, []byte(untilSecret+m.f.root.SecretAccessKey+"\n"), 0o600))
	wantText(t, m.run("doctor").stdout, "the awskms seal of the next start opens the node")
	must(t, "deleting seal.env", 0, os.Remove(path))
}

// TestDrillRunAsRoot runs the commands of a node that belongs to another user as root.
func TestDrillRunAsRoot(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		testhost.Lacks(t, "root")
	}
	const serviceUser = 54321
	f := startOne(t)
	f.startApplication()
	m := f.members[0]
	ledger := m.write(2)
	shell := func(line string) string {
		t.Helper()
		out, err := exec.Command("sh", "-c", line).CombinedOutput()
		must(t, line+": "+string(out), 0, err)
		return string(out)
	}
	wantNoRootFiles := func() {
		t.Helper()
		if found := shell(fmt.Sprintf("find %q -ignore_readdir_race -uid 0", m.dir)); found != "" {
			t.Fatalf("these files belong to root:\n%s", found)
		}
	}
	m.stop()
	for dir := f.dir; strings.HasPrefix(dir, os.TempDir()+"/"); dir = filepath.Dir(dir) {
		must(t, "opening the test's directory", 0, os.Chmod(dir, 0o711))
	}
	shell(fmt.Sprintf("chown -R %d %q", serviceUser, m.dir))
	f.ok(m.run("seal", "change", "--to", "file:"+m.seal+".new"))
	m.seal += ".new"
	m.configure()
	startAll(m)
	m.stop()
	wantNoRootFiles()

	// A start that fails for root too leaves nothing behind.
	wantText(t, m.run("server", "--seal", "file:"+strings.TrimSuffix(m.seal, ".new")).stderr, "--from-backup")
	wantNoRootFiles()

	// An offline spare may be in a place that only root can use.
	chown := regexp.MustCompile(`sudo chown .* && sudo chmod .*'`)
	spare := "file:" + filepath.Join(f.dir, "spare.key")
	for _, args := range [][]string{
		{"seal", "change", "--to", "file:" + m.seal, "--to", spare},
		{"config", "check", "--seal", spare},
		{"seal", "change", "--seal", spare, "--to", "file:" + m.seal, "--no-spare"},
	} {
		r := m.run(args...)
		f.ok(r)
		shell(strings.ReplaceAll(chown.FindString(r.stderr), "sudo ", ""))
		wantNoRootFiles()
	}

	// With a key that only root can read, the node still starts, and says what that has done.
	must(t, "giving the key to root", 0, os.Chown(m.seal, 0, 0))
	wantText(t, m.run("config", "check").stderr, "--seal does not open this node")
	startAll(m)
	m.awaitOutput("root has run this node", "status")
	m.stop()
	must(t, "giving the key back", 0, os.Chown(m.seal, serviceUser, 0))
	program := filepath.Join(f.dir, "kmsd")
	shell(fmt.Sprintf("install -m 755 %q %q", m.program, program))
	service := exec.Command(program, "server", "--config", m.config)
	service.Dir = f.dir
	service.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: serviceUser, Gid: serviceUser}}
	out, err := service.CombinedOutput()
	remedy := chown.Find(out)
	if remedy == nil {
		t.Fatalf("the service names no remedy: %v\n%s", err, out)
	}
	wantText(t, m.run("doctor").stdout, string(remedy))
	shell(strings.ReplaceAll(string(remedy), "sudo ", ""))
	startAll(m)
	wantNoRootFiles()
	f.wantRecovered(ledger)
}

// TestDrillUnmountedDataVolume runs each command in a mount namespace whose fstab lists the data directory.
func TestDrillUnmountedDataVolume(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/etc/fstab"); err != nil || os.Geteuid() != 0 {
		testhost.Lacks(t, "root and /etc/fstab")
	}
	f := startOne(t)
	f.startApplication()
	m := f.members[0]
	ledger := m.write(2)
	m.stop()
	volume := m.data + ".volume"
	fstab := filepath.Join(f.dir, "fstab")
	must(t, "taking the volume away", 0, os.Rename(m.data, volume))
	must(t, "writing fstab", 0, os.WriteFile(fstab, []byte(volume+" "+m.data+" none bind\n"), 0o600))
	for command, want := range map[string]int{"server": 78, "doctor": 1, "config check": 0} {
		script := fmt.Sprintf("mount --bind %q /etc/fstab && exec %q %s --config %q", fstab, m.program, command, m.config)
		cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c", script)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != want || !strings.Contains(string(out), "is not mounted") {
			t.Errorf("%s: got %v, want exit code %d and the mount:\n%s", command, err, want, out)
		}
	}
	must(t, "bringing the volume back", 0, os.Rename(volume, m.data))
	startAll(m)
	f.wantRecovered(ledger)
}
