package launcher_test

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

const logLine = "address already in use"

var errRefused = errors.New("connection refused")

func neverReady() error { return errRefused }

// start runs a script and waits until it has printed $LINE to its log.
func start(t *testing.T, script string) *launcher.Process {
	t.Helper()
	p := launcher.New(exec.Command("sh", "-c", script))
	p.Cmd.Env = append(p.Cmd.Environ(), "LINE="+logLine)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	<-p.Stderr.Line
	return p
}

func wantLog(t *testing.T, err error, cause string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), logLine) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want %q and the log", err, cause)
	}
}

func TestAwaitFailsWhenAProcessDies(t *testing.T) {
	t.Parallel()
	alive, dying := start(t, "echo >&2; exec sleep 600"), start(t, "echo $LINE >&2; exit 3")
	err := launcher.Await(t.Context(), time.Minute, time.Millisecond, neverReady, alive, dying)
	wantLog(t, err, "exit status 3")
	if errors.Is(err, context.DeadlineExceeded) {
		t.Error("Await has waited for the timeout")
	}
}

func TestAwaitShowsTheLogAfterTheTimeout(t *testing.T) {
	t.Parallel()
	p := start(t, "echo $LINE >&2; exec sleep 600")
	wantLog(t, launcher.Await(t.Context(), time.Millisecond, time.Millisecond, neverReady, p), errRefused.Error())
}

func TestStopReportsAnUncleanExit(t *testing.T) {
	t.Parallel()
	wantLog(t, start(t, "echo $LINE >&2; exec sleep 600").Stop(), "terminated")
}
