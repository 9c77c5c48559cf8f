package realcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Daemon is a program that runs beside a test. It is killed when the test ends, and the end of its
// output is logged if the test has failed.
type Daemon struct {
	cmd *exec.Cmd
	log string
}

// StartDaemon starts a program.
func StartDaemon(t testing.TB, cmd *exec.Cmd) *Daemon {
	t.Helper()
	d := &Daemon{cmd: cmd, log: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(d.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		d.Kill()
		if output := d.Output(); t.Failed() {
			t.Logf("end of the output of %s:\n%s", cmd, output[max(0, len(output)-3000):])
		}
	})
	return d
}

// Kill kills the program and waits for it. It may be called again.
func (d *Daemon) Kill() {
	_ = d.cmd.Process.Kill() // it may have exited
	_ = d.cmd.Wait()         // reports the signal
}

// Output returns what the program has printed so far.
func (d *Daemon) Output() string {
	text, _ := os.ReadFile(d.log) // StartDaemon has created it
	return string(text)
}
