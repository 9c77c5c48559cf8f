package commandtest

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// A setupHost is a machine on which kmsd setup runs. Its files are in one directory, and it has no system
// programs until the test adds some.
type setupHost struct {
	*testNode
	flags []string // keep the command within the directory
	input string
}

func (m *machine) newSetupHost() *setupHost {
	me, err := user.Current()
	if err != nil {
		m.t.Fatal(err)
	}
	own := *m // on the same network
	own.hangups = make(chan chan<- os.Signal, 1)
	n := &testNode{machine: &own, dir: memnet.TempDir(m.t), clusterAddr: m.freeAddr()}
	n.data, n.config = filepath.Join(n.dir, "data"), filepath.Join(n.dir, "etc", "kmsd.yaml")
	return &setupHost{testNode: n, flags: []string{
		"--config", n.config, "--user", me.Username, "--unit-dir", filepath.Join(n.dir, "units"), "--data", n.data,
		"--backup-dir", filepath.Join(n.dir, "backups"), "--cluster-listen", n.clusterAddr, "--drain", "0s",
		"--api-listen", "127.0.0.1:0", "--api-advertise", "localhost:9400", "--metrics-listen", "127.0.0.1:0",
	}}
}

func (h *setupHost) path(name string) string { return filepath.Join(h.dir, name) }

// fileSeal returns args and the flags of a key file.
func (h *setupHost) fileSeal(args ...string) []string {
	return append(args, "--seal", "file:"+h.path("keys/seal.key"), "--seal-on-same-disk")
}

func (h *setupHost) args(args []string) []string {
	return append(append([]string{"setup"}, h.flags...), args...)
}

// setup runs the command, and checks its exit code and that its output matches a pattern.
func (h *setupHost) setup(code int, pattern string, args ...string) string {
	h.t.Helper()
	var out testtext.Buffer
	p := h.process(&out, &out)
	p.Stdin, p.Getenv = strings.NewReader(h.input), variables{"PATH": h.path("bin")}.get
	got := run(h.t.Context(), h.args(args), p)
	if got != code || !regexp.MustCompile("(?s)"+pattern).Match(out.Bytes()) {
		h.t.Fatalf("setup %q: exit code %d, want %d and %q:\n%s", args, got, code, pattern, out.Bytes())
	}
	return string(out.Bytes())
}

// initAlone creates a single-node cluster, which does not run the node.
func (h *setupHost) initAlone(args ...string) string {
	h.t.Helper()
	return h.setup(cli.ExitOK, "secret access key", append(args, "--init", "--nodes", "1")...)
}

func (h *setupHost) read(name string) string {
	h.t.Helper()
	text, err := os.ReadFile(h.path(name))
	h.must(err)
	return string(text)
}

func (h *setupHost) write(name, text string) {
	h.t.Helper()
	h.must(os.MkdirAll(filepath.Dir(h.path(name)), 0o700))
	h.must(os.WriteFile(h.path(name), []byte(text), 0o600))
}

func (h *setupHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// files returns the contents of all files, by path.
func (h *setupHost) files() map[string]string {
	files := map[string]string{}
	h.must(fs.WalkDir(os.DirFS(h.dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files[name] = h.read(name)
		}
		return err
	}))
	return files
}

// addSystemd gives the host the stand-ins in testdata/setup, with a TPM.
func (h *setupHost) addSystemd() {
	h.write("bin/tpm", "first\n")
	h.addProgram("systemctl")
	h.addProgram("systemd-creds")
}

func (h *setupHost) addProgram(name string) {
	script, err := filepath.Abs(filepath.Join("testdata", "setup", name))
	h.must(err)
	h.must(os.MkdirAll(h.path("bin"), 0o700))
	h.must(os.Symlink(script, h.path("bin/"+name)))
}

// printed returns the value after a label in the command's output.
func printed(t *testing.T, out, label string) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^  ` + label + ` +(\S+)$`).FindStringSubmatch(out)
	if found == nil {
		t.Fatalf("no %s in:\n%s", label, out)
	}
	return found[1]
}
