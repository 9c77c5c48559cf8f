package harden_test

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/harden"
)

// panicEnv has the test's program panic as a node would.
const panicEnv = "KMSD_TEST_PANIC"

func init() {
	if os.Getenv(panicEnv) != "" {
		harden.Memory()
		harden.AbortOnPanic()
		go panic("a store has failed")
		select {}
	}
}

// TestPanicEndsBySignal matters because Go's exit code for a panic is kmsd's code for invalid
// settings.
func TestPanicEndsBySignal(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), panicEnv+"=1")
	var exit *exec.ExitError
	out, err := cmd.CombinedOutput()
	if !errors.As(err, &exit) {
		t.Fatalf("%v\n%s", err, out)
	}
	if status := exit.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGABRT || status.CoreDump() {
		t.Errorf("it ended with %v, want SIGABRT and no core dump\n%s", exit, out)
	}
}
