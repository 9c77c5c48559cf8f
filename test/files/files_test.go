package files_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// TestFiles shares one cluster among its parts. Each creates its own keys.
func TestFiles(t *testing.T) {
	findAge(t)
	c := cluster{realcluster.Start(t, 1)}
	for name, test := range map[string]func(*testing.T){
		"page":             c.page,
		"Go SDK":           c.goSDK,
		"JavaScript SDK":   c.javaScriptSDK,
		"age":              c.age,
		"disabled key":     c.disabledKey,
		"no permission":    c.noPermission,
		"altered context":  c.alteredContext,
		"dead endpoint":    c.deadEndpoint,
		"multi-Region key": c.multiRegionKey,
		"memory":           c.memory,
		"collections":      c.collections,
		"signals":          c.signals,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

type cluster struct{ *realcluster.Cluster }

func (c cluster) page(t *testing.T) {
	c.Shell().Run(t, manual.Steps(manual.Read(t, manual.Files)))
}

func findAge(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("age"); err != nil {
		t.Fatalf("%v: install it, or run .ci/run files", err)
	}
}

// succeed runs a command and returns its standard output.
func succeed(t testing.TB, cmd *exec.Cmd, stdin []byte) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return out
}

// fail runs a command that must exit with 1, print nothing on standard output, and print all the
// texts on standard error, which it returns.
func fail(t *testing.T, cmd *exec.Cmd, stdin []byte, texts ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != 1 || len(out) > 0 {
		t.Errorf("%s: %v, with %d bytes of output; want exit code 1 and none", cmd, err, len(out))
	}
	for _, text := range texts {
		if !strings.Contains(stderr.String(), text) {
			t.Errorf("%s does not print %q:\n%s", cmd, text, &stderr)
		}
	}
	return stderr.String()
}

func wantBytes(t *testing.T, what string, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("%s: got %d bytes that differ from the %d expected", what, len(got), len(want))
	}
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func writeFile(t testing.TB, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, content, 0o600))
	return path
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
