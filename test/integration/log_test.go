package integration_test

import (
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// logPipe returns a pipe for a process's log.
func logPipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.Close() // again, perhaps
		_ = w.Close()
	})
	return r, w
}

// startUnread starts a cluster of one node that logs to w, and waits until it serves.
func startUnread(t *testing.T, w *os.File) *process {
	t.Helper()
	p := command("dev", "--nodes", "1", "--listen", "127.0.0.1:0")
	p.Cmd.Stderr = w
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	_ = w.Close()
	limit := time.NewTimer(waitTimeout)
	defer limit.Stop()
	select {
	case <-p.Stdout.Line: // it says how to reach it when it is ready
	case <-p.Exited:
		t.Fatalf("kmsd exited before it was ready: %v", p.Err)
	case <-limit.C:
		t.Fatal("kmsd is not ready")
	}
	return p
}

// TestLogReaderGoesAway checks that a node keeps running when its log has no reader.
func TestLogReaderGoesAway(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	r, w := logPipe(t)
	_ = r.Close()
	p := startUnread(t, w)
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
}

// TestLogReaderHangs checks that a stalled log reader blocks nothing, and receives everything when
// it resumes.
func TestLogReaderHangs(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	r, w := logPipe(t)
	filled := fillPipe(t, w)
	p := startUnread(t, w)
	text := make(chan string, 1)
	go func() {
		b, _ := io.ReadAll(r)
		text <- string(b[min(len(b), filled):])
	}()
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
	log := <-text
	for _, want := range []string{`msg="node started"`, "entering leader state"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
}

// fillPipe writes to a pipe until it takes no more.
func fillPipe(t *testing.T, w *os.File) (n int) {
	t.Helper()
	raw, err := w.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	page := make([]byte, os.Getpagesize())
	err = raw.Write(func(fd uintptr) bool {
		for {
			k, err := syscall.Write(int(fd), page)
			if err != nil {
				return true // it would wait
			}
			n += k
		}
	})
	if err != nil || n == 0 {
		t.Fatalf("filling a pipe: %d bytes, %v", n, err)
	}
	return n
}

// TestOutputIsCut checks that a command exits silently when its output is closed, as in "kmsd
// members | head -1".
func TestOutputIsCut(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	r, w := logPipe(t)
	_ = r.Close()
	p := command("version")
	p.Cmd.Stdout = w
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Wait(waitTimeout); err != nil {
		t.Fatal(err)
	}
	if got := exitSignal(p); got != syscall.SIGPIPE || p.Stderr.String() != "" {
		t.Errorf("it was killed by signal %v and said %q, want SIGPIPE and nothing", got, p.Stderr)
	}
}

// exitSignal returns the signal that killed a process, or -1 if it exited normally.
func exitSignal(p *process) syscall.Signal {
	return p.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
}
