//go:build slow

package release_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// rpmMachine is a directory that simulates a machine with RPM packages. The packages' scripts run
// with it as their root directory.
type rpmMachine struct{ root string }

// newRPMMachine makes a machine that has nothing but what the scripts call. Its systemctl notes
// its arguments in /run/systemctl.
func newRPMMachine(t *testing.T) rpmMachine {
	t.Helper()
	m := rpmMachine{t.TempDir()}
	for _, dir := range []string{"dev", "etc/systemd/system", "run/systemd/system", "tmp", "usr/bin", "usr/sbin", "var/lib"} {
		if err := os.MkdirAll(m.path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"bin", "sbin"} {
		if err := os.Symlink("usr/"+dir, m.path(dir)); err != nil {
			t.Fatal(err)
		}
	}
	for _, program := range []string{"sh", "getent", "install", "useradd"} {
		m.copyProgram(t, program)
	}
	m.write(t, "/etc/passwd", "root:x:0:0:root:/root:/bin/sh\n", 0o644)
	m.write(t, "/etc/group", "root:x:0:\n", 0o644)
	m.write(t, "/usr/bin/systemctl", "#!/bin/sh\necho \"$@\" >>/run/systemctl\n", 0o755)
	return m
}

func (m rpmMachine) path(path string) string { return filepath.Join(m.root, path) }

func (m rpmMachine) write(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(m.path(path)), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.path(path), []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// copyProgram copies one of this machine's programs, with its libraries.
func (m rpmMachine) copyProgram(t *testing.T, name string) {
	t.Helper()
	program, err := exec.LookPath(name)
	if err != nil {
		t.Fatal(err)
	}
	libraries := regexp.MustCompile(`/\S+`).FindAllString(command(t, "/", nil, "ldd", program), -1)
	for _, file := range append(libraries, program) {
		m.write(t, file, read(t, file), 0o755)
	}
}

// rpm runs rpm. It returns the output, and the arguments with which the scripts called systemctl.
// rpm succeeds even if a post-install or post-removal script fails.
func (m rpmMachine) rpm(t *testing.T, args ...string) (said string, systemctl []string) {
	t.Helper()
	called := m.path("/run/systemctl")
	if err := os.RemoveAll(called); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("rpm", append([]string{"--force-debian", "--root", m.root, "--dbpath", "/var/lib/rpm"}, args...)...).CombinedOutput()
	if err != nil || strings.Contains(string(out), "scriptlet failed") {
		t.Fatalf("rpm %q: %v\n%s", args, err, out)
	}
	if exists(t, called) {
		systemctl = strings.Split(strings.TrimSpace(read(t, called)), "\n")
	}
	return string(out), systemctl
}

// testRPM installs, replaces and removes the package, on a machine where the operator has a
// unit and then without it.
func testRPM(t *testing.T, file string) {
	m := newRPMMachine(t)
	m.write(t, operatorUnit, "# The operator's.\n", 0o644)
	old := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := os.Chtimes(m.path(operatorUnit), old, old); err != nil {
		t.Fatal(err)
	}
	wantCalls := func(step string, got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: the scripts called systemctl with %q, want %q", step, got, want)
		}
	}

	// Debian has no package of the name shadow-utils.
	said, calls := m.rpm(t, "--nodeps", "--install", file)
	wantCalls("installed", calls, "daemon-reload")
	if !strings.Contains(said, operatorUnit+" is older than the unit of this package") {
		t.Errorf("the package does not name the operator's older unit: %q", said)
	}
	m.checkOwner(t)
	checkPackagedLicenses(t, m.root)
	checkPackagedManual(t, m.root)
	_, calls = m.rpm(t, "--nodeps", "--reinstall", file) // as an upgrade: the new one comes, then the old one goes
	wantCalls("replaced", calls, "daemon-reload", "daemon-reload")
	_, calls = m.rpm(t, "--erase", "kmsd")
	const disk, plugin = "disable --now kmsd-disk.socket", "disable --now kmsd-k8s-plugin.service"
	wantCalls("removed beside the operator's unit", calls, disk, plugin, "daemon-reload")

	if err := os.Remove(m.path(operatorUnit)); err != nil {
		t.Fatal(err)
	}
	m.rpm(t, "--nodeps", "--install", file)
	_, calls = m.rpm(t, "--erase", "kmsd")
	wantCalls("removed", calls, "disable --now kmsd.service", disk, plugin, "daemon-reload")
	m.checkOwner(t)
	if left := m.named(t, "kmsd"); !slices.Equal(left, []string{backupDir, dataDir}) {
		t.Errorf("the package left %q, want only the backup and data directories", left)
	}
}

// checkOwner checks that the data directory and the user who owns it exist.
func (m rpmMachine) checkOwner(t *testing.T) {
	t.Helper()
	user := regexp.MustCompile(`(?m)^kmsd:[^:]*:(\d+):(\d+):[^:]*:/var/lib/kmsd:/usr/sbin/nologin$`).FindStringSubmatch(read(t, m.path("/etc/passwd")))
	info, err := os.Stat(m.path(dataDir))
	if err != nil || user == nil {
		t.Fatalf("the data directory: %v; the user: %q", err, user)
	}
	stat := info.Sys().(*syscall.Stat_t)
	if owner := []string{fmt.Sprint(stat.Uid), fmt.Sprint(stat.Gid)}; !slices.Equal(owner, user[1:]) || info.Mode() != fs.ModeDir|0o700 {
		t.Errorf("the data directory is %v and of %q, want drwx------ and %q", info.Mode(), owner, user[1:])
	}
}

// named returns the paths of all files and directories whose names begin so.
func (m rpmMachine) named(t *testing.T, prefix string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(m.root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(strings.TrimPrefix(d.Name(), "_"), prefix) {
			found = append(found, strings.TrimPrefix(path, m.root))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
