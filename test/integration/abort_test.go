package integration_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestCrashIsNoExitCode checks that a Go runtime crash kills a node with a signal. The exit code
// would otherwise be 2, which means invalid settings and makes supervisors leave the node down. The
// runtime treats an external SIGABRT as such a crash.
func TestCrashIsNoExitCode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	c, err := launch(t.TempDir(), nil, "--nodes", "1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	if err := c.Cmd.Process.Signal(syscall.SIGABRT); err != nil {
		t.Fatal(err)
	}
	code, err := c.Wait(waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	if got := exitSignal(c.process); got != syscall.SIGABRT {
		t.Errorf("it exited with code %d and signal %v, want SIGABRT", code, got)
	}
	if c.Cmd.ProcessState.Sys().(syscall.WaitStatus).CoreDump() {
		t.Error("there is a core dump, with every key in it")
	}
	if !strings.Contains(c.Stderr.String(), "goroutine ") {
		t.Error("there is no traceback")
	}
}
