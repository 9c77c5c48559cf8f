//go:build slow

package helm_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

const (
	// insideVariable is set in the process that runs in the new namespaces.
	insideVariable = "KMSD_TEST_INSIDE"
	// work is on a file system that only those namespaces have.
	work   = "/run/helm-test"
	binary = work + "/bin/kmsd"
	hostIP = "10.88.0.1"
)

func TestMain(m *testing.M) {
	if os.Getenv(insideVariable) == "" {
		os.Exit(runInNamespaces())
	}
	if err := prepareHost(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// runInNamespaces runs this program again. When it ends, so do all its processes and mounts.
func runInNamespaces() int {
	args := append([]string{"--net", "--mount", "--pid", "--kill-child", "--mount-proc"}, os.Args...)
	cmd := exec.Command("unshare", append(args, "-test.parallel=13")...) // the tests mostly wait
	cmd.Env = append(os.Environ(), insideVariable+"=1")
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
	runtime.LockOSThread() // that signal follows the end of the thread
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func prepareHost() error {
	if err := unix.Mount("tmpfs", "/run", "tmpfs", 0, "size=100g,mode=755"); err != nil {
		return err
	}
	return errors.Join(
		os.MkdirAll(filepath.Dir(binary), 0o755),
		launcher.Build(context.Background(), binary, launcher.Variant{Env: []string{"CGO_ENABLED=0"}}),
		ip("link set lo up", "link add pods type bridge", "addr add "+hostIP+"/16 dev pods", "link set pods up",
			// A bridge would otherwise change its hardware address as pods come and go.
			"link set pods address 02:00:00:00:00:01"),
	)
}

func ip(commands ...string) error { return ipWith(nil, commands...) }

func ipWith(flags []string, commands ...string) error {
	cmd := exec.Command("ip", append(flags, "-batch", "-")...)
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	return runCommand(cmd)
}

func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
