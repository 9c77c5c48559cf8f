package integration_test

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// devCommand returns "kmsd dev" with its own home directory, and checks at the end that no files are left.
func devCommand(t *testing.T, args ...string) *exec.Cmd {
	temp := t.TempDir()
	cmd := exec.CommandContext(t.Context(), fastBinary, append([]string{"dev"}, args...)...)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "TMPDIR=" + temp, "kmsd=" + fastBinary}
	t.Cleanup(func() {
		if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
			t.Errorf("kmsd dev %q has left %v, %v", args, left, err)
		}
	})
	return cmd
}

func TestDevCommandExitCodes(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for args, want := range map[string]int{
		"--,sh,-c,kill -PIPE $$": 141, "--,no-such-program": 127, "--,./missing": 127, "--,/": 126,
		"true": 2, "--": 2, "--nodez,1,--,true": 2, "--env-file,env,--,true": 2, "--seed,missing,--,true": 2,
		`--,sh,-c,"$kmsd" dev -- true`: 0, // two at once
	} {
		cmd := devCommand(t, strings.Split(args, ",")...)
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("%s: got %v, want %d: %s", args, err, want, out)
		}
	}
}

func TestDevCommandKeepsStreamsAndUmask(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const raw = "\x1b[31m\xff,a"
	umask, err := exec.Command("sh", "-c", "umask").Output()
	if err != nil {
		t.Fatal(err)
	}
	var out, log strings.Builder
	cmd := devCommand(t, "--", "sh", "-c", `cat; umask; printf '%s|' "$@" >&2; exit 7`, "sh", raw, "--", "", "--help")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(raw), &out, &log
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != 7 || out.String() != raw+string(umask) || log.String() != raw+"|--||--help|" {
		t.Errorf("got %v, %q and %q", err, &out, &log)
	}
}

func TestDevCommandReachesOnlyItsCluster(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another server was called") }))
	defer other.Close()
	cmd := devCommand(t, "--demo", "--", "sh", "-ec", `env; test ! -e inherited; test -d "$KMSD_DATA"; test -n "$AWS_ENDPOINT_URL"
"$kmsd" members
unset KMSD_ENDPOINT
echo text | "$kmsd" encrypt --key alias/payments >file`)
	profiles := "[default]\nca_bundle = missing\n"
	if err := os.CopyFS(filepath.Join(cmd.Dir, ".aws"), fstest.MapFS{"config": {Data: []byte(profiles)}}); err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(cmd.Env, "NO_PROXY=example.com", "AWS_ENDPOINT_URL_KMS="+other.URL, "KMSD_ENDPOINT="+other.URL)
	for _, name := range []string{"AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_CA_BUNDLE", "KMSD_CONFIG", "KMSD_DATA", "KMSD_DEV_SOCKET"} {
		cmd.Env = append(cmd.Env, name+"=inherited")
	}
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "=inherited") || !strings.Contains(string(out), "no_proxy=example.com,127.0.0.1\n") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestDevCommandUsesTheClusterAfterASignal(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "QUIT": syscall.SIGQUIT} {
		cmd := devCommand(t, "--", "sh", "-c", `trap 'kill $!; "$kmsd" members && exit 9' `+name+`; sleep 300 >&- & echo; wait`)
		pipe, err := cmd.StdoutPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		_, err = bufio.NewReader(pipe).ReadByte()
		if err := errors.Join(err, cmd.Process.Signal(signal), cmd.Wait()); cmd.ProcessState.ExitCode() != 9 {
			t.Errorf("SIG%s: %v", name, err)
		}
	}
}

// A run that is interrupted before its command starts must not look like a test suite that has passed.
func TestDevCommandInterruptedWhileStarting(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	cmd := devCommand(t, "--seed", "seed", "--", "sleep", "300")
	path := filepath.Join(cmd.Dir, "seed")
	if err := errors.Join(syscall.Mkfifo(path, 0o600), cmd.Start()); err != nil {
		t.Fatal(err)
	}
	seed, err := os.OpenFile(path, os.O_WRONLY, 0) // it returns when kmsd reads the file
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(seed, "keys: []")
	if err := errors.Join(err, cmd.Process.Signal(syscall.SIGTERM), seed.Close(), cmd.Wait()); cmd.ProcessState.ExitCode() != 143 {
		t.Errorf("got %v, want the exit code 143", err)
	}
}
