package integration_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// An ending is how a command must end.
type ending int

const (
	endsByItself    ending = iota // with the row's refusal
	endsOnFirst                   // with an exit code, after one Ctrl-C
	endsOnSecond                  // by a further Ctrl-C
	outlastsSignals               // not by any Ctrl-C
)

// inputsAndWaits has each kind of input and wait. In a line, words before the command are variables, "<" names
// standard input, and SILENT is a server that never answers. FIFO, PIPE and FULL never deliver or accept data.
var inputsAndWaits = []struct {
	line string
	want ending
	text string // of a refusal, or of the question at which the command waits
}{
	{"backup verify BACKUP --recovery-identity /dev/zero", endsByItself, "/dev/zero: it is longer than 1048576 bytes"},
	{"rotate-recovery --yes --holder /dev/zero --holder /dev/zero --threshold 2 --shares-dir DIR/s", endsByItself, "longer than 65536 bytes"},
	{"server --config /dev/zero", endsByItself, "/dev/zero: it is longer than 65536 bytes"},
	{"dev --seed /dev/zero -- true", endsByItself, "/dev/zero: it is longer than 8388608 bytes"},
	{"key list --ca-bundle /dev/zero", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"status --ca-bundle /dev/zero", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"AWS_CONFIG_FILE=/dev/zero secret list", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"AWS_SHARED_CREDENTIALS_FILE=/dev/zero secret list", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"AWS_WEB_IDENTITY_TOKEN_FILE=/dev/zero secret list", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"AWS_CONFIG_FILE=DIR/profiles key list --profile endless", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"kmip client create db --key shop --csr /dev/zero --out DIR/kmip", endsByItself, "/dev/zero: it is longer than 16777216 bytes"},
	{"policy check - </dev/zero", endsByItself, "longer than 1048576 bytes"},
	{"secret put shop </dev/zero", endsByItself, "limit of 65536 bytes"},
	{"secret put shop --env-file /dev/zero", endsByItself, "limit of 1048576 bytes"},
	{"key import copy /dev/zero", endsByItself, "limit of 65536 bytes"},
	{"rewrap --rows --dry-run </dev/zero", endsByItself, "UTF-16 or binary"},
	{"backup verify /dev/zero --recovery-identity RECOVERY", endsByItself, "not a"},
	{"restore BACKUP --recovery-identity RECOVERY </dev/zero", endsByItself, "not confirmed"},

	{"restore BACKUP --recovery-identity RECOVERY <PIPE", endsOnFirst, "Type "},
	{"key delete shop <PIPE", endsOnFirst, "Type yes"},
	{"policy check - <PIPE", endsOnFirst, ""},
	{"policy check FIFO", endsOnFirst, ""},
	{"secret put shop <PIPE", endsOnFirst, ""},
	{"key list --endpoint SILENT", endsOnFirst, ""},
	{"key list --ca-bundle FIFO", endsOnSecond, ""},
	{"backup verify BACKUP --recovery-identity FIFO", endsOnSecond, ""},
	{"status --config FIFO", endsOnSecond, ""},
	{"man >FULL", endsOnSecond, ""},
	{"k8s-plugin --key shop --socket DIR/plugin --ca-bundle FIFO", outlastsSignals, ""},
}

func TestInputsHaveLimitsAndWaitsEnd(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	backup, _ := f.backup(m, "one.backup")
	f.ok(runCommand(t, m.clientVariables(), "key", "create", "shop"))
	must(t, "writing the profiles", 0, os.WriteFile(filepath.Join(f.dir, "profiles"), []byte("[profile endless]\nweb_identity_token_file = /dev/zero\nrole_arn = r\n"), 0o600))
	paths := strings.NewReplacer("BACKUP", backup, "RECOVERY", f.identity(), "DIR", f.dir)

	for _, row := range inputsAndWaits {
		t.Run(row.line, func(t *testing.T) {
			c := prepareWait(t, m, paths.Replace(row.line))
			must(t, "starting the command", 0, c.Start())
			t.Cleanup(c.Kill)
			// An endless read then fails the test, instead of taking the machine's memory.
			_ = unix.Prlimit(c.Cmd.Process.Pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: 2 << 30, Max: 2 << 30}, nil) // it may have ended
			if row.want == endsByItself {
				c.wantExitCode()
				wantText(t, c.Stderr.String(), row.text)
				return
			}
			until(t, "the question", func() bool { return !c.Running() || strings.Contains(c.Stderr.String(), row.text) })
			until(t, "the wait", func() bool { return !c.Running() || row.text != "" || c.isWaiting() })
			if !c.Running() {
				t.Fatalf("the command did not wait: %s", c.Stderr)
			}
			c.interrupt(row.want)
		})
	}
	wantText(t, runCommand(t, m.clientVariables(), "key", "list").stdout, "Enabled") // neither question has counted as yes
}

// A waitingCommand is a process, and the means to see that it is blocked.
type waitingCommand struct {
	*process
	t         *testing.T
	isWaiting func() bool
}

// prepareWait returns the command of a line of inputsAndWaits.
func prepareWait(t *testing.T, m *member, line string) *waitingCommand {
	c := &waitingCommand{process: commandOf(fastBinary), t: t}
	setenv(m.clientVariables()...)(c.process)
	for word := range strings.FieldsSeq(line) {
		switch {
		case strings.HasPrefix(word, "AWS_"):
			setenv(word)(c.process)
		case word == "</dev/zero":
			zero, err := os.Open("/dev/zero")
			must(t, word, 0, err)
			t.Cleanup(func() { _ = zero.Close() })
			c.Cmd.Stdin = zero
		case word == "<PIPE":
			r, w := logPipe(t)
			_, _ = w.WriteString(" ")
			c.Cmd.Stdin, c.isWaiting = r, func() bool { return unread(r) == 0 }
		case word == ">FULL":
			r, w := logPipe(t)
			_, _ = unix.FcntlInt(w.Fd(), unix.F_SETPIPE_SZ, 1) // the kernel's minimum
			c.Cmd.Stdout, c.isWaiting = w, func() bool { return unread(r) > 0 }
		case word == "FIFO":
			c.Cmd.Args = append(c.Cmd.Args, c.silentFIFO())
		case word == "SILENT":
			c.Cmd.Args = append(c.Cmd.Args, c.silentServer())
		default:
			c.Cmd.Args = append(c.Cmd.Args, word)
		}
	}
	return c
}

// unread returns the number of bytes in a pipe.
func unread(pipe *os.File) int {
	n, _ := unix.IoctlGetInt(int(pipe.Fd()), unix.TIOCINQ)
	return n
}

func (c *waitingCommand) silentFIFO() string {
	path := filepath.Join(c.t.TempDir(), "fifo")
	must(c.t, "creating a FIFO", 0, unix.Mkfifo(path, 0o600))
	c.isWaiting = func() bool {
		w, err := os.OpenFile(path, os.O_WRONLY|unix.O_NONBLOCK, 0) // fails until there is a reader
		if err == nil {
			c.t.Cleanup(func() { _ = w.Close() })
		}
		return err == nil
	}
	return path
}

func (c *waitingCommand) silentServer() string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(c.t, "listening", 0, err)
	c.t.Cleanup(func() { _ = listener.Close() })
	c.isWaiting = func() bool {
		_ = listener.(*net.TCPListener).SetDeadline(time.Now().Add(pollInterval))
		conn, err := listener.Accept()
		if err == nil {
			c.t.Cleanup(func() { _ = conn.Close() })
		}
		return err == nil
	}
	return "https://" + listener.Addr().String()
}

// interrupt presses Ctrl-C, and checks how the command ends.
func (c *waitingCommand) interrupt(want ending) {
	const keyInterval = 200 * time.Millisecond
	presses := 0
	poll(c.t, keyInterval, "the command to end", func() bool {
		_ = c.Cmd.Process.Signal(os.Interrupt) // it may have ended
		presses++
		return want == endsOnFirst || want == outlastsSignals && presses == 5 || !c.Running()
	})
	switch {
	case want == endsOnFirst:
		c.wantExitCode()
		wantText(c.t, c.Stderr.String(), "interrupted")
	case want == endsOnSecond && exitSignal(c.process) != syscall.SIGINT:
		c.t.Errorf("the command ended with %v, want SIGINT: %s", c.Cmd.ProcessState, c.Stderr)
	case want == outlastsSignals && !c.Running():
		c.t.Errorf("the command ended with %v: %s", c.Cmd.ProcessState, c.Stderr)
	}
}

// wantExitCode waits until the command fails in an orderly way.
func (c *waitingCommand) wantExitCode() {
	code, err := c.Wait(commandTimeout)
	if err != nil || code < 1 || code > 4 {
		c.t.Fatalf("got exit code %d and %v: %s", code, err, c.Stderr)
	}
}

func TestFailedWriteLeavesNoFile(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	m := startOne(t).members[0]
	m.f.ok(runCommand(t, m.clientVariables(), "key", "create", "shop"))
	for _, line := range []string{
		"doctor --bundle out", "backup create -o out", "encrypt --key shop -o out " + m.config,
		"app create shop --key shop --env-file out", "kubernetes identity out",
	} {
		dir := t.TempDir()
		cmd := exec.Command("sh", "-c", `ulimit -f 0; exec "$0" `+line, fastBinary)
		cmd.Dir, cmd.Env = dir, append(command().Cmd.Env, m.clientVariables()...)
		output, err := cmd.CombinedOutput()
		left, _ := filepath.Glob(filepath.Join(dir, "*"))
		if err == nil || !strings.Contains(string(output), "file too large") || len(left) > 0 {
			t.Errorf("%s: got %v and the files %v:\n%s", line, err, left, output)
		}
	}
}
