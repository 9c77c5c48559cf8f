package realcluster

import (
	"os/exec"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

// Daemon is a program that runs beside a test. It is killed when the test ends, and the end of its
// output is logged if the test has failed.
type Daemon struct{ *launcher.Process }

// StartDaemon starts a program.
func StartDaemon(t testing.TB, cmd *exec.Cmd) *Daemon {
	t.Helper()
	d := &Daemon{launcher.New(cmd)}
	cmd.Stdout = d.Stderr
	cmd.WaitDelay = time.Second // its children may outlive it
	if err := d.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		d.Kill()
		if t.Failed() {
			t.Logf("end of the output of %s:\n%s", cmd, d.Tail())
		}
	})
	return d
}

// Output returns what the program has printed so far.
func (d *Daemon) Output() string { return d.Stderr.String() }
