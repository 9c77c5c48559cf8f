//go:build drill

package integration_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// scripts is where the sandbox has the files of testdata/drill. It does not exist outside.
const scripts = "/run/drill"

func init() { runTests = runInSandbox }

// runInSandbox runs the tests only in testdata/drill/sandbox. They add users and change sudo's rules, and a
// command that ignores a node's variables would call AWS.
func runInSandbox(m *testing.M) int {
	// Like kmsd, this is first built outside, where the go command can download modules.
	if err := attached("go", "build", "-o", filepath.Dir(binary), "../../cmd/kmsd-pkcs11").Run(); err != nil {
		return exitCode(err)
	}
	if _, err := os.Stat(scripts); err != nil {
		return exitCode(attached("testdata/drill/sandbox", os.Args...).Run())
	}
	if err := checkIsolated(); err != nil {
		return exitCode(err)
	}
	return m.Run()
}

func exitCode(err error) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "the drill:", err)
	return 1
}

// attached returns a command that has this process's output.
func attached(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}

// checkIsolated returns an error unless only loopback is up, and public names do not resolve.
func checkIsolated() error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			return fmt.Errorf("the sandbox has the network interface %s", i.Name)
		}
	}
	if _, err := net.LookupHost("example.com"); err == nil {
		return errors.New("names resolve in the sandbox")
	}
	return nil
}
