package encryptcmd_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// openPseudoterminal returns both sides of a pseudoterminal.
func openPseudoterminal(t *testing.T) (master, terminal *os.File) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { master.Close() })
	must(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	must(err)
	terminal, err = os.OpenFile("/dev/pts/"+strconv.Itoa(int(number)), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { terminal.Close() })
	return master, terminal
}

// openTerminal returns a pseudoterminal and a reader of what it shows.
func (f *fileFixture) openTerminal() (terminal *os.File, screen *bufio.Reader) {
	master, terminal := openPseudoterminal(f.t)
	return terminal, bufio.NewReader(master)
}

// shownSoFar returns what the terminal has shown since the last call.
func (f *fileFixture) shownSoFar(terminal *os.File, screen *bufio.Reader) string {
	_, err := terminal.WriteString("$")
	f.must(err)
	shown, err := screen.ReadString('$')
	f.must(err)
	return strings.TrimSuffix(shown, "$")
}

func TestTerminalGetsOnlyVerifiedText(t *testing.T) {
	f := newFileFixture(t)
	terminal, screen := f.openTerminal()
	long := f.encrypt(severalFrames)
	for _, c := range []struct {
		stdin, shown, refusal string
		args                  []string
	}{
		{f.encrypt("grüß\tdich\n"), "grüß\tdich\r\n", "", []string{"decrypt"}},
		{f.encrypt("\x1b[2J"), "", "binary", []string{"decrypt"}},
		{f.encrypt("hidden\rshown"), "", "binary", []string{"decrypt"}},
		{f.encrypt("\xff"), "", "binary", []string{"decrypt", "-o", terminal.Name()}},
		{f.encrypt(severalFrames + severalFrames), "", "longer than 1 MiB", []string{"decrypt"}},
		{long[:len(long)-1], "", "truncated", []string{"decrypt"}},
		{"hello", "", "binary", []string{"encrypt", "--key", "alias/app"}},
	} {
		var stderr strings.Builder
		err := f.runIn(t.Context(), cli.Process{Stdin: strings.NewReader(c.stdin), Stdout: terminal, Stderr: &stderr}, c.args...)
		if (err != nil) != (c.refusal != "") || !strings.Contains(stderr.String(), c.refusal) {
			t.Errorf("%q: got %v, want %q", c.args, err, c.refusal)
		}
		f.want(f.shownSoFar(terminal, screen), c.shown)
	}
	err := f.runIn(t.Context(), cli.Process{Stdin: terminal, Stdout: io.Discard, Stderr: io.Discard}, "decrypt")
	if err == nil || !strings.Contains(err.Error(), "the input is a terminal") {
		t.Errorf("reading from a terminal: %v", err)
	}
}

// TestProgressBar holds the output back until the bar has been drawn.
func TestProgressBar(t *testing.T) {
	f := newFileFixture(t)
	terminal, screen := f.openTerminal()
	path := f.write("file", strings.Repeat(severalFrames, 4))
	for pattern, input := range map[string]string{
		`^\[=* +\] +\d+%  \d+ [KM]iB of 2 MiB  \d+ [KM]iB/s *\r$`: path,
		`^\d+ [KM]iB  \d+ [KM]iB/s *\r$`:                          "-",
	} {
		output, stdout := io.Pipe()
		go func() {
			p := cli.Process{Stdin: strings.NewReader(severalFrames), Stdout: stdout, Stderr: terminal}
			stdout.CloseWithError(f.runIn(t.Context(), p, "encrypt", "--key", "alias/app", input))
		}()
		_, err := screen.ReadString('\r')
		f.must(err)
		_, err = io.Copy(io.Discard, output)
		f.must(err)
		lines := strings.SplitAfter(f.shownSoFar(terminal, screen), "\r")
		if erased := lines[len(lines)-2]; !regexp.MustCompile(pattern).MatchString(lines[0]) || strings.TrimSpace(erased) != "" || len(erased) < len(lines[0]) {
			t.Errorf("the terminal shows %q", lines)
		}
	}
}

func TestEncryptSaysThatItReadsTheTerminal(t *testing.T) {
	f := newFileFixture(t)
	terminal, _ := f.openTerminal()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	messages, stderr := io.Pipe()
	go func() {
		stderr.CloseWithError(f.runIn(ctx, cli.Process{Stdin: terminal, Stdout: io.Discard, Stderr: stderr}, "encrypt", "--key", "alias/app"))
	}()
	hint, err := bufio.NewReader(messages).ReadString('\n')
	if err != nil || !strings.Contains(hint, "Ctrl-D") {
		t.Errorf("got %q, %v", hint, err)
	}
	cancel()
	_, err = io.Copy(io.Discard, messages)
	f.want(fmt.Sprint(err), "interrupted")
}
