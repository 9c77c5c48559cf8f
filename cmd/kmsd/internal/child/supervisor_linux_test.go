package child_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

type outcome struct {
	again, killed bool
	code          int
	output        string
}

// supervise runs a script, which asks for a restart or a signal to the supervisor by printing its name.
// It returns once no process has the script's output open.
func supervise(t *testing.T, s child.Supervisor, script string) (got outcome) {
	signals := make(chan os.Signal, 1)
	restart := make(chan struct{})
	s.Signals = signals
	s.OnKill = func() { got.killed = true }
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	output := make(chan string)
	go func() { output <- obey(r, signals, restart) }()
	cmd := exec.Command("sh", "-c", "idle() { while :; do sleep 0.1; done; }; "+script)
	cmd.Stdout = w
	cmd.Env = append(os.Environ(), "program="+os.Args[0])
	got.again, err = s.Run(cmd, func() {}, restart)
	if err != nil {
		got.code = cli.ExitCode(err)
	}
	_, _ = w.WriteString("returned\n")
	w.Close()
	got.output = <-output
	return got
}

func obey(r io.Reader, signals chan<- os.Signal, restart chan<- struct{}) string {
	var others []string
	for lines := bufio.NewScanner(r); lines.Scan(); {
		switch line := lines.Text(); {
		case line == "restart":
			close(restart)
		case strings.HasPrefix(line, "SIG"):
			signals <- unix.SignalNum(line)
		default:
			others = append(others, line)
		}
	}
	return strings.Join(others, " ")
}

func TestSupervisor(t *testing.T) {
	// Orphans come to this process, as to a container's first one, so the test needs no init process.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	patient := child.Supervisor{Restartable: true, StopTimeout: time.Hour}
	hasty := child.Supervisor{Restartable: true, StopTimeout: time.Millisecond}
	const terminated, killed = 128 + int(syscall.SIGTERM), 128 + int(syscall.SIGKILL)
	for name, test := range map[string]struct {
		supervisor child.Supervisor
		script     string
		want       outcome
	}{
		"an exit stops the workers": {patient, `idle & exit 42`, outcome{code: 42, output: "returned"}},
		"a restart waits for the workers": {patient, `(trap 'sleep 0.2; echo drained; exit' TERM; echo restart; idle) & wait`,
			outcome{again: true, code: terminated, output: "drained returned"}},
		"the program ignores SIGTERM": {hasty, `trap '' TERM; echo restart; idle`,
			outcome{again: true, killed: true, code: killed, output: "returned"}},
		"a worker ignores SIGTERM": {hasty, `trap '' TERM; idle & exit 4`, outcome{killed: true, code: 4, output: "returned"}},
		"the program is suspended": {patient, `trap 'exit 5' TERM; (kill -STOP $$; echo restart) & idle`,
			outcome{again: true, code: 5, output: "returned"}},
		"SIGTERM cancels a restart": {patient, `trap 'trap "exit 6" TERM; echo SIGTERM' TERM; echo restart; idle`,
			outcome{code: 6, output: "returned"}},
		"a pool finishes its jobs before a restart": {patient, `exec "$program" pool restart`,
			outcome{again: true, output: "finished finished returned"}},
		"a pool finishes its jobs after SIGTERM": {patient, `exec "$program" pool SIGTERM`, outcome{output: "finished finished returned"}},
		"Ctrl-C reaches the workers":             {patient, `exec "$program" pool SIGINT`, outcome{output: "interrupt interrupt returned"}},
		"Ctrl-C reaches the workers during a restart": {patient, `exec "$program" pool restart SIGINT`,
			outcome{output: "interrupt interrupt returned"}},
		"SIGTERM stops the group":     {patient, `idle & echo SIGTERM; wait`, outcome{code: terminated, output: "returned"}},
		"other signals are passed on": {patient, `trap 'exit 7' USR1; echo SIGUSR1; idle`, outcome{code: 7, output: "returned"}},
		"nothing is killed without restarts": {child.Supervisor{}, `trap 'sleep 0.2; exit 8' TERM; echo SIGTERM; idle`,
			outcome{code: 8, output: "returned"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := supervise(t, test.supervisor, test.script); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestRaiseAgain(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"kill $PPID; exec sleep 600": "signal: terminated",
		"kill $$":                    "signal: terminated",
		"kill -KILL $$":              "exit status 137",
		"exit 143":                   "exit status 143",
	} {
		err := exec.Command(os.Args[0], "supervisor", script).Run()
		if err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", script, err, want)
		}
	}
}
