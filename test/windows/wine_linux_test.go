//go:build slow

package windows_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

const (
	user = "Jürgen Groß"
	home = `C:\users\` + user
	// These are where "go install" puts programs. The directory is not in PATH.
	kmsd  = home + `\go\bin\kmsd.exe`
	probe = home + `\go\bin\probe.exe`
)

// enter runs a program in the folder $0, with the directory $1 as its /tmp.
const enter = `mount --rbind /dev "$0/dev"; mount --rbind /proc "$0/proc"; mount --bind "$1" "$0/tmp"; shift; exec chroot "$0" "$@"`

// A pc is a new installation of Wine, with kmsd and the probe.
type pc struct {
	t         *testing.T
	root, dir string
	env       []string
}

func newPC(t *testing.T) pc {
	p := pc{t: t, root: os.Getenv("KMSD_TEST_WINE_ROOT"), dir: t.TempDir()}
	if p.root == "" {
		testhost.Lacks(t, "Wine")
	}
	p.env = []string{
		"PATH=/usr/bin:/usr/sbin", "HOME=/tmp", "USER=" + user, "LANG=C.UTF-8", "AWS_EC2_METADATA_DISABLED=true",
		"WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml=", // it would offer to download those
	}

	// The build comes first, because Wine's server exits after an idle minute.
	bin := filepath.Join(p.dir, "bin")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", bin+"/", "./cmd/kmsd", "./test/windows/testdata/probe")
	build.Dir = manual.Path(t, ".")
	build.Env = append(os.Environ(), "GOOS=windows", "GOARCH=amd64")
	build.Stderr = t.Output()
	p.check(build.Run())

	p.check(os.Mkdir(filepath.Join(p.dir, ".wine"), 0o700))
	// Wine's services keep the output of the program that starts them, so that must be no pipe.
	p.check(p.command("wineserver", "-p60").Run())
	t.Cleanup(func() {
		p.check(p.command("wineserver", "--kill").Run())
		p.check(p.command("wineserver", "--wait").Run())
	})
	p.check(p.command("wine", "wineboot", "--init").Run())
	p.check(os.Mkdir(p.path(home+`\go`), 0o700))
	p.check(os.Rename(bin, p.path(home+`\go\bin`)))
	return p
}

func (p pc) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p pc) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 5*launcher.ExitTimeout) // cleanup functions run commands too
	p.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "sh", "-ec", enter, p.root, p.dir}, args...)...)
	cmd.Env = p.env
	return cmd
}

// with returns the machine with further variables.
func (p pc) with(env ...string) pc {
	p.env = slices.Concat(p.env, env)
	return p
}

// path returns the host's name of a file on drive C.
func (p pc) path(name string) string {
	return filepath.Join(p.dir, ".wine", "drive_c", strings.ReplaceAll(name[len(`C:`):], `\`, "/"))
}

func (p pc) write(name, text string) {
	p.t.Helper()
	p.check(os.MkdirAll(filepath.Dir(p.path(name)), 0o700))
	p.check(os.WriteFile(p.path(name), []byte(text), 0o600))
}

// read returns "" for a missing file.
func (p pc) read(name string) string {
	text, _ := os.ReadFile(p.path(name))
	return string(text)
}

// A program is a Windows program that has been started.
type program struct {
	t      *testing.T
	cmd    *exec.Cmd
	output *launcher.Output
}

func (p pc) start(input string, args ...string) program {
	p.t.Helper()
	r := program{p.t, p.command(append([]string{"wine"}, args...)...), launcher.New(new(exec.Cmd)).Stdout}
	r.cmd.Stdin = strings.NewReader(input)
	r.cmd.Stdout = r.output
	r.cmd.Stderr = r.output
	p.check(r.cmd.Start())
	return r
}

func (p pc) run(args ...string) program {
	p.t.Helper()
	return p.start("", args...)
}

// want waits for the end of a program and its output, checks both, and returns the output.
func (r program) want(code int, pattern string) string {
	r.t.Helper()
	err := r.cmd.Wait()
	output := r.output.String()
	if r.cmd.ProcessState.ExitCode() != code || !regexp.MustCompile("(?s)"+pattern).MatchString(output) {
		r.t.Fatalf("%q: got %v, want exit code %d and %q:\n%s", r.cmd.Args[7:], err, code, pattern, output)
	}
	return output
}

func (r program) await(text string) {
	r.t.Helper()
	realcluster.Until(r.t, "the output has "+text, func() bool { return strings.Contains(r.output.String(), text) })
}

// A console is a program on a terminal.
type console struct {
	program
	keyboard io.Writer
}

func (p pc) onConsole(args ...string) console {
	p.t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	p.check(err)
	p.t.Cleanup(func() { master.Close() })
	p.check(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	p.check(unix.IoctlSetWinsize(int(master.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 500}))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	p.check(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	p.check(err)
	defer terminal.Close()

	r := program{p.t, p.command(append([]string{"wine"}, args...)...), launcher.New(new(exec.Cmd)).Stdout}
	r.cmd.Stdin, r.cmd.Stdout, r.cmd.Stderr = terminal, terminal, terminal
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	p.check(r.cmd.Start())
	go io.Copy(r.output, master)
	return console{r, master}
}

// answer types once the screen shows a word.
func (c console) answer(word, keys string) {
	c.t.Helper()
	c.await(word)
	if _, err := io.WriteString(c.keyboard, keys); err != nil {
		c.t.Fatal(err)
	}
}
