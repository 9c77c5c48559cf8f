//go:build slow

package failpoint_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// traces are the strings that a binary with failpoints contains: symbol, variable and point names.
var traces = []string{"failpoint", "KMSD_FAILPOINT", "snapshot in place"}

// TestReleasesHaveNone checks that a binary built without the tag contains nothing of this package.
// A build with the tag is the positive control.
func TestReleasesHaveNone(t *testing.T) {
	t.Parallel()
	release, tagged := build(t, "release"), build(t, "tagged", "-tags", "failpoint")
	for _, trace := range traces {
		if bytes.Contains(release, []byte(trace)) {
			t.Errorf("a release holds %q", trace)
		}
		if !bytes.Contains(tagged, []byte(trace)) {
			t.Errorf("a build with failpoints does not hold %q", trace)
		}
	}
}

func build(t *testing.T, name string, flags ...string) []byte {
	t.Helper()
	testhost.DisableCache()
	path := filepath.Join(t.TempDir(), name)
	args := append(append([]string{"build"}, flags...), "-o", path, "../../../cmd/kmsd")
	cmd := exec.CommandContext(t.Context(), "go", args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go %q: %v\n%s", args, err, out)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return program
}
