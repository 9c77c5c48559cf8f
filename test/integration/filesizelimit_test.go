//go:build linux

package integration_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestNoRoomForRecords runs a node whose file size limit is too low for the next audit records. It
// must report the problem to a local operator, and resume once the limit is lifted.
func TestNoRoomForRecords(t *testing.T) {
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	if err := m.Stop(); err != nil {
		t.Fatal(err)
	}
	m.process = command("server", "--config", m.config)
	setenv(m.env...)(m.process)
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Fatal(err)
	}
	// The unit is 512 or 1,024 bytes, depending on the shell.
	m.Cmd.Path, m.Cmd.Args = shell, append([]string{"sh", "-c", `ulimit -S -f 1000; exec "$0" "$@"`}, m.Cmd.Args...)
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	const why = "the audit log cannot be written: file too large"
	var said result
	poll(t, pollInterval, "the node to tell its status", func() bool {
		if !m.runs() {
			t.Fatalf("the node exited: %v\n%s", m.Err, m.Tail())
		}
		said = m.local("status")
		return strings.Contains(said.stdout, "Ready")
	})
	if said.code != 1 || !strings.Contains(said.stdout, why) {
		t.Errorf("status exited with %d and says\n%s%swant %q", said.code, said.stdout, said.stderr, why)
	}
	if m.isReady() {
		t.Error("the node says that it is ready")
	}
	poll(t, pollInterval, "the members to show the node as unhealthy", func() bool {
		r := m.local("members")
		return r.code == 0 && strings.Contains(r.stdout, "0 of 1 voters are healthy") && strings.Contains(r.stdout, " is not ready: "+why)
	})
	limit := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(m.Cmd.Process.Pid, syscall.RLIMIT_FSIZE, &limit, nil); err != nil {
		t.Fatal(err)
	}
	m.awaitReady()
	f.ok(m.admin("members"))
}
